// The dialogs that edit and migrate a VM.

import { useContext, useEffect, useRef, useState } from 'preact/hooks';
import { useLocation } from 'preact-iso';
import { requestOf } from '../../../../src/api/routes/call.ts';
import { sameJson } from '../../../../src/model/json.ts';
import type { VmReply } from '../../../../src/schema/vm/vm.ts';
import type { VmChangeBody } from '../../../../src/schema/vm/vm-change.ts';
import { asApiError, call, path, send } from '../../api/client.ts';
import { CloseDialog, Dialog } from '../../components/dialog.tsx';
import { CheckField, useForm } from '../../components/fields.tsx';
import { toastError } from '../../components/toast.tsx';
import { given } from '../../given.ts';
import { useCardContext } from '../firewall/card/card-context.ts';
import type { Demands } from '../firewall/card/security-values.ts';
import { reportChange, settingName } from './change-report.ts';
import { type Card, cardChanges, cardsOf, ruleChanges, rulesOf } from './form-values.ts';
import { LabelFields, MachineFields, ServiceFields } from './hardware/machine-fields.tsx';
import { machineChanges, machineOf, replacesVariables } from './hardware/machine-values.ts';
import { limitsRequest, MigrationFields, TargetField } from './migration-fields.tsx';
import {
  CardFields,
  mebibyte,
  RuleFields,
  type Settings,
  SettingsFields,
  settingsRequest,
  withMachine,
} from './settings-fields.tsx';

function formOf(spec: VmReply['spec']) {
  const settings: Settings = {
    name: spec.name,
    priority: spec.priority,
    protected: spec.protected,
    cpus: `${spec.cpus}`,
    memoryMiB: `${spec.memoryBytes / mebibyte}`,
  };
  const cards: readonly Card[] = cardsOf(spec.nics ?? []);
  const isTemplate = spec.template === true;
  return { settings, cards, rules: rulesOf(spec), machine: machineOf(spec), isTemplate };
}

function changesOf(spec: VmReply['spec'], form: ReturnType<typeof formOf>, demands: Demands) {
  const { settings, cards, rules, machine, isTemplate } = form;
  const changes = Object.entries(settingsRequest(settings)).filter(
    ([key, value]) => spec[key as keyof VmReply['spec']] !== value,
  );
  return {
    ...Object.fromEntries(changes),
    ...cardChanges(spec.nics ?? [], cards, demands),
    ...ruleChanges(spec, rules),
    ...machineChanges(spec, machine),
    ...(isTemplate === (spec.template === true) ? {} : { template: isTemplate }),
  };
}

type Base = { readonly spec: VmReply['spec']; readonly etag: string | null };

async function baseOf(vm: string): Promise<Base> {
  const response = await send(requestOf('GET /v1/vms/:vm', { vm }));
  return { spec: ((await response.json()) as VmReply).spec, etag: response.headers.get('etag') };
}

/** The keys of `body` that somebody else has changed between the two definitions. */
function rivalKeys(body: object, before: VmReply['spec'], now: VmReply['spec']): string[] {
  const isChanged = (key: string): boolean =>
    !sameJson(Reflect.get(before, key), Reflect.get(now, key));
  const theirs = changesOf({ ...before, nics: now.nics ?? [] }, formOf(now), {});
  return Object.keys(body).filter((key) => key in theirs || isChanged(key));
}

/** Sends a change. `known` holds the definition that the user has seen, or has been told about. */
async function patch(vm: string, body: VmChangeBody, known: { current: Base }): Promise<VmReply> {
  const { spec, etag } = known.current;
  const headers = etag === null ? {} : { 'if-match': etag };
  try {
    return await call('PATCH /v1/vms/:vm', { vm, body }, { headers });
  } catch (error) {
    if (asApiError(error).status !== 412) throw error;
    known.current = await baseOf(vm);
    if (known.current.etag === etag) throw error;
    const rivals = rivalKeys(body, spec, known.current.spec).map(settingName).join(', ');
    if (rivals === '') return patch(vm, body, known);
    throw new Error(`Someone else has changed this too: ${rivals}. Save again to overwrite that.`);
  }
}

/** The form starts from a fresh reply, and sends only what the user has changed. If somebody else has changed that too, it
 * asks for a second save. */
export function EditDialog({ vm, showsMachine = false }: { vm: VmReply; showsMachine?: boolean }) {
  const onClose = useContext(CloseDialog);
  const { route } = useLocation();
  const [base, setBase] = useState<Base | null>(null);
  const known = useRef<Base>({ spec: vm.spec, etag: null });
  const [form, bind, setForm] = useForm(() => formOf(vm.spec));
  const [mayReset, setMayReset] = useState(false);
  const context = useCardContext(form.machine.project, vm);
  const demands = { required: context.project?.filter };
  const needsReset = base !== null && replacesVariables(base.spec, form.machine);

  async function load(): Promise<void> {
    known.current = await baseOf(vm.id);
    setBase(known.current);
    setForm(formOf(known.current.spec));
  }

  useEffect(() => {
    load().catch((error: unknown) => {
      toastError(error);
      onClose();
    });
  }, [vm.id]);

  async function save(): Promise<void> {
    if (base === null) return;
    const body = {
      ...changesOf(base.spec, form, demands),
      ...(needsReset && mayReset ? { resetEfivars: true } : {}),
    };
    if (Object.keys(body).length === 0) return;
    const changed = await patch(vm.id, body, known);
    const { name } = changed;
    reportChange(`Changed VM ${name}`, changed);
    if (name !== vm.name) route(path`/vms/${name}`, true);
  }

  // The dialog opens with its fields, so that the first of them gets the focus.
  if (base === null) return null;
  return (
    <Dialog
      title={`Edit ${vm.name}`}
      disabledReason={
        needsReset && !mayReset ? 'Changing secure boot needs new UEFI variables.' : null
      }
      onSubmit={save}
    >
      <SettingsFields {...bind('settings')} />
      {vm.power === 'off' && (
        <CheckField
          label="Template"
          hint="A template is only cloned, and cannot be started."
          {...bind('isTemplate')}
        />
      )}
      <CardFields
        context={context}
        demands={demands}
        present={base.spec.nics ?? []}
        {...bind('cards')}
      />
      <MachineFields
        value={form.machine}
        onChange={(machine) => setForm(withMachine(form, machine))}
        isOpen={showsMachine}
        isRunning={vm.power !== 'off'}
      >
        {needsReset && (
          <CheckField
            label="Replace the UEFI variables"
            hint="Changing secure boot needs this. The VM loses its boot entries and enrolled keys."
            value={mayReset}
            onChange={setMayReset}
          />
        )}
      </MachineFields>
      <ServiceFields {...bind('machine')} />
      <LabelFields {...bind('machine')} />
      <RuleFields {...bind('rules')} />
      <p class="muted">
        Network cards are hot-plugged, and so are more vCPUs and memory, up to the maxima that the
        guest was started with. Other hardware changes at the next start or reboot.
      </p>
    </Dialog>
  );
}

export function MigrateDialog({ vm }: { vm: VmReply }) {
  const [{ to, moveReplicas, limits }, bind] = useForm({
    to: '',
    moveReplicas: false,
    limits: { downtime: '', bandwidth: '' },
  });
  const migrate = () =>
    call('POST /v1/vms/:vm/migrate', {
      vm: vm.id,
      body: { moveReplicas, ...limitsRequest(limits), ...given({ to }) },
    });
  return (
    <Dialog title={`Migrate ${vm.name}`} submitLabel="Migrate" onSubmit={migrate}>
      <p>The guest keeps running while its memory is copied from {vm.host}.</p>
      <TargetField from={vm.host} {...bind('to')} />
      <MigrationFields {...bind('limits')} />
      <CheckField label="Move a replica of each disk to the target" {...bind('moveReplicas')} />
    </Dialog>
  );
}
