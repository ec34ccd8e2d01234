// The filters of a plan, and the size of its hosts.

import { limits } from '../../../../src/model/limits.ts';
import {
  hostMemoryRange,
  hostStorageRange,
  maxVcpuRatio,
  minHosts,
  type PlanPolicy,
  type PowerChoice,
  planPolicies,
} from '../../../../src/planning/choices.ts';
import type { PlanOptions } from '../../../../src/planning/plan.ts';
import { Button } from '../../components/button.tsx';
import { Card } from '../../components/card.tsx';
import {
  CheckField,
  Folded,
  NumberField,
  namedOptions,
  SelectField,
  useForm,
} from '../../components/fields.tsx';

const [GiB, TiB] = [2 ** 30, 2 ** 40];
const initial = {
  clusters: [] as readonly string[],
  power: 'all' as PowerChoice,
  includeBlocked: false,
  cpus: '64',
  memoryGiB: '512',
  storageTiB: '',
  policy: 'mirror' as PlanPolicy,
  hosts: '',
  vcpuRatio: '',
};

function optionsOf({
  clusters,
  power,
  includeBlocked,
  policy,
  ...form
}: typeof initial): PlanOptions {
  const host = {
    cpus: Number(form.cpus),
    memoryBytes: Number(form.memoryGiB) * GiB,
    storageBytes: Math.round(Number(form.storageTiB) * TiB) || undefined,
  };
  const [hosts, vcpuRatio] = [form.hosts, form.vcpuRatio].map((it) => Number(it) || undefined);
  return { clusters, power, includeBlocked, design: { host, policy, hosts, vcpuRatio } };
}

export function PlanForm(props: {
  clusters: readonly string[];
  onPlan: (options: PlanOptions) => void;
}) {
  const [form, bind] = useForm(initial);
  const choose = (name: string, isOn: boolean) =>
    bind('clusters').onChange(
      isOn ? [...form.clusters, name] : form.clusters.filter((it) => it !== name),
    );
  function submit(event: Event): void {
    event.preventDefault();
    props.onPlan(optionsOf(form));
  }
  return (
    <Card title="The new hosts">
      <form class="stack" onSubmit={submit}>
        <div class="grid fields">
          <NumberField
            label="CPUs of each host"
            hint="Count threads."
            required
            min={1}
            max={limits.maxHostCpus}
            {...bind('cpus')}
          />
          <NumberField
            label="Memory (GiB)"
            required
            min={1}
            max={hostMemoryRange.maxBytes / GiB}
            {...bind('memoryGiB')}
          />
          <NumberField
            label="Storage (TiB)"
            placeholder="As needed"
            min={0.01}
            step="any"
            max={hostStorageRange.maxBytes / TiB}
            {...bind('storageTiB')}
          />
          <NumberField
            label="Number of hosts"
            placeholder="As needed"
            min={minHosts}
            max={limits.maxHosts}
            {...bind('hosts')}
          />
        </div>
        <div class="grid fields">
          <SelectField
            label="Storage policy"
            options={namedOptions(planPolicies)}
            {...bind('policy')}
          />
          <NumberField
            label="Most vCPUs for each CPU"
            placeholder="No limit"
            min={1}
            max={maxVcpuRatio}
            {...bind('vcpuRatio')}
          />
          <SelectField
            label="Power state"
            options={{ all: 'All VMs', on: 'Only VMs that are on', off: 'Only VMs that are off' }}
            {...bind('power')}
          />
        </div>
        <CheckField label="Also make room for the blocked VMs" {...bind('includeBlocked')} />
        <Folded summary={`vSphere clusters: ${form.clusters.length || 'all'}`}>
          {props.clusters.map((name) => (
            <CheckField
              key={name}
              label={name}
              value={form.clusters.includes(name)}
              onChange={(isOn) => choose(name, isOn)}
            />
          ))}
        </Folded>
        <div class="row">
          <Button type="submit" variant="primary">
            Size the cluster
          </Button>
        </div>
      </form>
    </Card>
  );
}
