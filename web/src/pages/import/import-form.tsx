// The choices for one definition. The host converts it again after each, so the list of omissions is always its own.

import type { ComponentChildren } from 'preact';
import { useEffect, useMemo, useState } from 'preact/hooks';
import { useLocation } from 'preact-iso';
import type { PartOf } from '../../../../src/api/routes/call.ts';
import { roundSize } from '../../../../src/model/quantities.ts';
import { vmSettings } from '../../../../src/model/vm/settings/table.ts';
import type { ConversionReply } from '../../../../src/schema/vm/conversion.ts';
import { type ApiError, asApiError, call, path } from '../../api/client.ts';
import { Button } from '../../components/button.tsx';
import { Card, Facts } from '../../components/card.tsx';
import { CheckField, SelectField, TextField, useForm } from '../../components/fields.tsx';
import { toastDone } from '../../components/outcome.tsx';
import { ErrorState } from '../../components/states.tsx';
import { toast, toastError } from '../../components/toast.tsx';
import { usable } from '../../upload/image-field.tsx';
import { importVm, type Uploaded } from '../../upload/import.ts';
import { UploadProgress } from '../../upload/upload-progress.tsx';
import { useFilterAddresses } from '../firewall/card/filter-addresses.tsx';
import { ProjectField } from '../projects/project-field.tsx';
import { busNames } from '../vms/hardware/disk-values.ts';
import { beginConversion, conversionEffects } from '../vms/hardware/guest-conversion.tsx';
import { firmwareText } from '../vms/hardware/machine-values.ts';
import { defaultPlacement, PlacementFields } from '../vms/storage-fields.tsx';
import {
  CardMapping,
  cardChoicesOf,
  type FileChoice,
  FileMapping,
  networkMapping,
  Omissions,
} from './import-cards.tsx';
import {
  bridgedCards,
  type NeededFile,
  packageFiles,
  planImport,
  withAddresses,
} from './import-plan.ts';
import { TrialCard, useTrial } from './import-trial.tsx';
import { useManifest } from './manifest-card.tsx';

const formatNames = { libvirt: 'libvirt', proxmox: 'Proxmox VE', ovf: 'OVF', vmx: 'VMware' };
const buses = { '': 'Nearest to the old one', ...busNames };

export const convert = (body: PartOf<'POST /v1/conversions', 'body'>) =>
  call('POST /v1/conversions', { body });

/** Leaving one CD-ROM out can make room for another, so the list of files may grow. */
function withFiles(known: readonly FileChoice[], files: readonly NeededFile[]) {
  const added = files.filter(({ label }) => !known.some(({ needed }) => needed.label === label));
  return [...known, ...added.map((needed) => ({ needed, image: null, isLeftOut: false }))];
}

const isOmitted = ({ needed, image, isLeftOut }: FileChoice) =>
  isLeftOut || (needed.optional && image === null);

const nextStep = (isTemplate: boolean) =>
  isTemplate
    ? 'It is a template: clone it to get a VM.'
    : 'Start it once the old VM cannot start again.';

function Converted({ conversion: { format, vm } }: { conversion: ConversionReply }) {
  return (
    <Facts
      items={[
        ['From', formatNames[format]],
        ['vCPUs', vm.cpus],
        ['Memory', roundSize(vm.memoryBytes)],
        ['Operating system', vmSettings.os.form.choices[vm.os ?? 'linux']],
        ['Firmware', `${firmwareText(vm)}${vm.tpm ? ', TPM 2.0' : ''}`],
      ]}
    />
  );
}

/** The user's choices, and the conversion that results from them. */
function useMappings(
  definition: string,
  first: ConversionReply,
  setError: (error: ApiError | null) => void,
) {
  const [diskBus, setDiskBus] = useState('');
  const [cards, setCards] = useState(cardChoicesOf(first));
  const [files, setFiles] = useState(withFiles([], first.files));
  const [conversion, setConversion] = useState(first);

  const mappings = JSON.stringify({
    networks: networkMapping(cards, cardChoicesOf(first)),
    disks: Object.fromEntries(files.filter(isOmitted).map(({ needed }) => [needed.label, 'none'])),
    ...(diskBus === '' ? {} : { diskBus }),
  });
  const converted = useMemo(() => convert({ definition, ...JSON.parse(mappings) }), [mappings]);
  useEffect(() => {
    let isLatest = true;
    const show = (reply: ConversionReply) => {
      setConversion(reply);
      setFiles((known) => withFiles(known, reply.files));
      setError(null);
    };
    converted.then(
      (reply) => isLatest && show(reply),
      (thrown: unknown) => isLatest && setError(asApiError(thrown)),
    );
    return () => {
      isLatest = false;
    };
  }, [converted]);
  return { diskBus, setDiskBus, cards, setCards, files, setFiles, conversion, mappings };
}

function MappingCards(props: ReturnType<typeof useMappings> & { children: ComponentChildren }) {
  const { cards, setCards, files, setFiles, children } = props;
  return (
    <>
      {cards.length > 0 && (
        <Card stacked title="Networks">
          {cards.map((card, at) => (
            <CardMapping
              key={card.label}
              value={card}
              onChange={(changed) => setCards(cards.with(at, changed))}
            />
          ))}
          {children}
        </Card>
      )}
      {files.length > 0 && (
        <Card stacked title="Files to upload">
          {files.map((file, at) => (
            <FileMapping
              key={file.needed.label}
              value={file}
              onChange={(change) =>
                setFiles((all) => all.map((one, i) => (i === at ? { ...one, ...change } : one)))
              }
            />
          ))}
        </Card>
      )}
    </>
  );
}

const useSettings = (first: ConversionReply) =>
  useForm({
    name: first.vm.name,
    project: '',
    placement: defaultPlacement,
    converts: false,
  });

function VmCard(
  props: ReturnType<typeof useMappings> & { bind: ReturnType<typeof useSettings>[1] },
) {
  const { bind, diskBus, setDiskBus, conversion } = props;
  return (
    <Card title="VM">
      <div class="grid">
        <div class="stack">
          <TextField label="Name" required {...bind('name')} />
          <div class="grid fields">
            <SelectField label="Disk bus" options={buses} value={diskBus} onChange={setDiskBus} />
            <PlacementFields {...bind('placement')} />
            <ProjectField {...bind('project')} />
          </div>
          <CheckField label="Convert to virtio" hint={conversionEffects} {...bind('converts')} />
        </div>
        <Converted conversion={conversion} />
      </div>
    </Card>
  );
}

export interface Source {
  readonly file: File;
  readonly definition: string;
  readonly first: ConversionReply;
}

export function ImportForm(props: Source & { onBusy: (isBusy: boolean) => void }) {
  const { definition, first } = props;
  const { route } = useLocation();
  const [form, bind] = useSettings(first);
  const { name, project, placement, converts } = form;
  const [error, setError] = useState<ApiError | null>(null);
  const mapped = useMappings(definition, first, setError);
  const { cards, files, conversion, mappings } = mapped;
  const manifest = useManifest(props.file, first.format);
  const trial = useTrial();
  const [isTrying, setTrying] = useState(false);
  const { addresses, fields } = useFilterAddresses(bridgedCards(conversion), project);
  const [upload, setUpload] = useState<AbortController | null>(null);
  const [uploaded, setUploaded] = useState<Uploaded | null>(null);
  useEffect(() => () => upload?.abort(), [upload]);
  useEffect(() => props.onBusy(upload !== null), [upload]);

  const unmapped = cards.find(({ to }) => to === '');
  const lacking = files.find((file) => !isOmitted(file) && usable(file.image) === null);
  const obstacle = unmapped
    ? `Choose the network of ${unmapped.label}.`
    : lacking
      ? `Choose the file of ${lacking.needed.label}, or leave it out.`
      : manifest.obstacle;

  async function submit(isTrial: boolean): Promise<void> {
    const own = new AbortController();
    setUpload(own);
    setTrying(isTrial);
    setError(null);
    try {
      if (converts) await call('GET /v1/guest-converter');
      const chosen = (label: string) =>
        usable(files.find(({ needed }) => needed.label === label)?.image);
      const reply = await convert({ definition, name, ...JSON.parse(mappings) });
      const { body, images } = planImport(withAddresses(reply, addresses), chosen, placement);
      await manifest.check(packageFiles(reply.files, chosen), own.signal);
      const vm = { ...body, ...(project && { project }) };
      if (isTrial)
        return await trial.run({ ...vm, convert: converts }, images, setUploaded, own.signal);
      const created = await importVm(vm, images, setUploaded, own.signal);
      toastDone(`Imported VM ${name}`, created, nextStep(body.template === true));
      if (converts) await beginConversion(name, name).catch(toastError);
      if (!own.signal.aborted) route(converts ? path`/vms/${name}/hardware` : path`/vms/${name}`);
    } catch (thrown) {
      if (own.signal.aborted) toast(`The ${isTrial ? 'trial' : 'import'} was cancelled.`, 'info');
      else setError(asApiError(thrown));
    } finally {
      setUpload(null);
      setUploaded(null);
    }
  }

  return (
    <form
      class="stack"
      onSubmit={(event) => {
        event.preventDefault();
        if (upload === null && obstacle === undefined) void submit(false);
      }}
    >
      <fieldset class="stack vm-group" disabled={upload !== null}>
        <VmCard {...mapped} bind={bind} />
        <MappingCards {...mapped}>{fields}</MappingCards>
        {manifest.card}
      </fieldset>
      <Omissions omissions={conversion.omissions} />
      <TrialCard {...trial} isBusy={upload !== null} />
      {error && <ErrorState error={error} />}
      {uploaded && <UploadProgress uploaded={uploaded} />}
      <div class="row">
        <Button
          type="submit"
          variant="primary"
          needs="POST /v1/imports"
          isBusy={upload !== null && !isTrying}
          disabledReason={upload && isTrying ? 'A trial is running.' : obstacle}
        >
          Import
        </Button>
        {upload ? (
          <Button onClick={() => upload.abort()}>
            {trial.isHeld ? 'Remove the copy' : 'Cancel'}
          </Button>
        ) : (
          <Button
            needs="POST /v1/import-trials"
            disabledReason={obstacle}
            onClick={() => void submit(true)}
          >
            Try
          </Button>
        )}
        <span class="muted">{obstacle ?? 'The new VM stays powered off.'}</span>
      </div>
    </form>
  );
}
