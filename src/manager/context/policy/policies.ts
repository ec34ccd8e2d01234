// Named storage policies: the built-in ones, and those that users create. There is no central copy: each host has a
// replica of the whole map (`policy-replica.ts`). So every partition can create policies, and VMs with all policies
// that it knows. If two partitions give the same name to different policies, one of them wins when the partitions
// merge. No VM changes then, because a policy's content is copied into the records of the objects created with it.
// See docs/internals/decisions/0009.

import { deviceClasses, isDeviceClass } from '../../../model/device.ts';
import { limitsProblem, storedLimits } from '../../../model/disk-limits.ts';
import { HoldfastError } from '../../../model/errors.ts';
import type { Emit } from '../../../model/events.ts';
import { action, advise } from '../../../model/facts/action.ts';
import { limits } from '../../../model/limits.ts';
import type { Values } from '../../../model/monitoring/changes.ts';
import {
  builtInPolicies,
  defaultPolicyName,
  hostsNeeded,
  policyText,
  replicaCount,
  replicasProblem,
  type StoragePolicy,
} from '../../../model/policy.ts';
import { reportSetting } from '../../../model/settings/recorded-values.ts';
import type { Log } from '../../../ports/log.ts';
import type { PolicyReply } from '../../../schema/storage/storage.ts';
import { compareNames } from '../../name-order.ts';
import { refused, within } from '../../refused.ts';
import { chosenDefault, defaultKey, isUnsupported, policyNamed } from './policy-map.ts';
import { PolicyReplica, type PolicyReplicaOptions } from './policy-replica.ts';

/** The default if none was chosen, or if the chosen one was removed in another partition. */
const fallback = 'mirror';

/** The content of a policy is copied into an object when the object is created, or is given the policy. */
export class Policies {
  readonly #replica: PolicyReplica;
  readonly #log: Log;
  readonly #emit: Emit;

  constructor(options: PolicyReplicaOptions) {
    this.#replica = new PolicyReplica(options);
    this.#log = options.log;
    this.#emit = options.emit;
  }

  async list(): Promise<PolicyReply[]> {
    await this.#replica.loaded();
    return this.#names().map((name) => this.#info(name));
  }

  /** Rejects with `unknown-object`. The name `default` stands for whichever policy is the default. */
  async get(name: string): Promise<PolicyReply> {
    await this.#replica.loaded();
    return this.#info(name === defaultPolicyName ? this.#defaultName() : name);
  }

  /** Resolves when this host has it durably. Rejects with `name-in-use`, `bad-request`. */
  async create(name: string, wanted: StoragePolicy): Promise<PolicyReply> {
    assertNotBuiltIn(name);
    assertValid(wanted);
    const policy = this.#checked('', wanted);
    await this.#replica.change(name, policy, (map) => {
      if (policyNamed(map, name) !== null || isUnsupported(map, name)) {
        throw new HoldfastError('name-in-use', `Storage policy "${name}" already exists`, {
          hint: advise`Choose another name, or remove it first: ${action('DELETE /v1/policies/:policy', { policy: name })}.`,
        });
      }
    });
    this.#log.info(`created policy ${name}: ${policyText(policy)}`);
    reportSetting(this.#emit, { kind: 'storagePolicy', name, before: null, after: policy });
    return this.#info(name);
  }

  async setDefault(name: string): Promise<PolicyReply> {
    let before: Values | null = null;
    await this.#replica.change(defaultKey, name, () => {
      this.#info(name);
      before = { name: this.#defaultName() };
    });
    reportSetting(this.#emit, { kind: 'defaultPolicy', name: '', before, after: { name } });
    return this.#info(name);
  }

  /** Objects keep its content. Rejects with `bad-request` for a built-in policy, and with `conflict` for the default. */
  async remove(name: string): Promise<void> {
    assertNotBuiltIn(name);
    let before: Values | null = null;
    await this.#replica.change(name, null, (map) => {
      before = policyNamed(map, name);
      if (this.#info(name).isDefault) {
        throw new HoldfastError(
          'conflict',
          `Storage policy "${name}" is the default and cannot be removed`,
          {
            hint: advise`Set another default first: ${action('POST /v1/policies/:policy/default', { policy: undefined })}.`,
          },
        );
      }
    });
    reportSetting(this.#emit, { kind: 'storagePolicy', name, before, after: null });
  }

  /** Returns the policy that a name stands for now. Rejects with `bad-request`, naming the request's `key`. */
  async resolve(
    key: string,
    policy: StoragePolicy | string = defaultPolicyName,
  ): Promise<StoragePolicy> {
    if (typeof policy !== 'string') return this.#checked(`${key}.`, policy);
    await this.#replica.loaded();
    const found = this.#supported(policy === defaultPolicyName ? this.#defaultName() : policy);
    if (found !== null) return found;
    const names = [defaultPolicyName, ...this.#names()].join(', ');
    const text = `\`${key}\` is ${JSON.stringify(policy)}: expected one of the policies ${names}`;
    throw new HoldfastError('bad-request', text);
  }

  /** Returns the policy as it is stored. `prefix` leads to its keys in the request. */
  #checked(prefix: string, { limits: given, ...rest }: StoragePolicy): StoragePolicy {
    const problem = limitsProblem(given);
    if (problem !== null) throw refused(`${prefix}limits`, problem);
    const policy = { ...rest, ...storedLimits(given) };
    return this.#withValidReplicas(`${prefix}replicas`, policy);
  }

  /** Keeps `replicas` only above f+1. */
  #withValidReplicas(key: string, policy: StoragePolicy): StoragePolicy {
    const { replicas, ...plain } = policy;
    if (replicas === undefined || replicas === replicaCount(plain)) return plain;
    const problem = replicasProblem(policy);
    if (problem !== null) throw refused(key, problem);
    return policy;
  }

  #names(): string[] {
    const { map } = this.#replica;
    const created = [...map.keys()].filter((name) => policyNamed(map, name) !== null);
    return [...Object.keys(builtInPolicies), ...created.sort(compareNames)];
  }

  #defaultName(): string {
    const { map } = this.#replica;
    const chosen = chosenDefault(map);
    if (chosen === null) return fallback;
    const exists =
      isBuiltIn(chosen) || policyNamed(map, chosen) !== null || isUnsupported(map, chosen);
    return exists ? chosen : fallback;
  }

  /** The policy of this name; null if there is none. Throws if only a newer release understands it. */
  #supported(name: string): StoragePolicy | null {
    const { map, self } = this.#replica;
    if (isBuiltIn(name)) return builtInPolicies[name] ?? null;
    if (!isUnsupported(map, name)) return policyNamed(map, name);
    throw new HoldfastError(
      'upgrade-required',
      `Storage policy "${name}" was created by a newer release than the one on ${self}`,
      { hint: 'Upgrade this host, or use one that runs a newer release.' },
    );
  }

  #info(name: string): PolicyReply {
    const policy = this.#supported(name);
    if (policy === null) {
      const text = `There is no storage policy "${name}" on ${this.#replica.self}`;
      const hint = `The policies are: ${this.#names().join(', ')}.`;
      throw new HoldfastError('unknown-object', text, { hint });
    }
    return {
      name,
      failuresToTolerate: policy.failuresToTolerate,
      replicas: replicaCount(policy),
      stripes: policy.stripes,
      thick: policy.thick === true,
      deviceClass: policy.deviceClass ?? null,
      ...storedLimits(policy.limits),
      hostsNeeded: hostsNeeded(policy),
      isBuiltIn: isBuiltIn(name),
      isDefault: name === this.#defaultName(),
    };
  }
}

function isBuiltIn(name: string): boolean {
  return Object.hasOwn(builtInPolicies, name);
}

function assertNotBuiltIn(name: string): void {
  if (name !== defaultPolicyName && !isBuiltIn(name)) return;
  throw new HoldfastError(
    'bad-request',
    `name: "${name}" is a built-in policy, which cannot be replaced or removed`,
  );
}

function assertValid({ failuresToTolerate, stripes, deviceClass }: StoragePolicy): void {
  within('failuresToTolerate', failuresToTolerate, 0, limits.maxFailuresToTolerate);
  within('stripes', stripes, 1, limits.maxStripes);
  if (deviceClass === undefined || isDeviceClass(deviceClass)) return;
  throw refused(
    'deviceClass',
    `expected ${deviceClasses.join(' or ')}, found ${JSON.stringify(deviceClass)}`,
  );
}
