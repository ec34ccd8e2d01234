// What one run of Terraform has told the provider so far. A resource is planned after those that it depends on, so its
// check can allow for what they will create.

import { readFile } from 'node:fs/promises';
import type { Values } from './schema/values.ts';

export class Run {
  /** Before it destroys, Terraform makes an ordinary plan and discards it. An error in that plan would stop it. */
  readonly isDestroying: boolean;
  /** Each resource is planned a second time, just before its change. */
  isApplying = false;
  checksPlans = false;
  /** By VM: what its plan adds to the usage of its project. */
  readonly gains = new Map<unknown, Values>();
  /** The projects of what is removed or made smaller. */
  readonly shrinking = new Set<unknown>();
  /** The ids that have been refreshed. An apply refreshes none. */
  readonly refreshed = new Set<unknown>();
  /** By the new name of each firewall group that this apply has renamed. */
  readonly formerGroupNames = new Map<string, string>();
  /** By the resource's type and id. */
  readonly #states = new Map<string, Values>();
  /** By its type and name. */
  readonly #plans = new Map<string, Planned>();

  constructor(isDestroying = false) {
    this.isDestroying = isDestroying;
  }

  noteState(type: string, id: unknown, state: Values | null): void {
    if (state === null) this.#states.delete(`${type} ${String(id)}`);
    else this.#states.set(`${type} ${String(id)}`, state);
  }

  states(type: string): Values[] {
    return [...this.#states].flatMap(([key, state]) => (key.startsWith(`${type} `) ? [state] : []));
  }

  /** Returns whether no other resource is planned with this name. */
  notePlan(type: string, name: string, plan: Planned): boolean {
    const other = this.#plans.get(`${type} ${name}`);
    this.#plans.set(`${type} ${name}`, plan);
    return other === undefined || (plan.id !== undefined && other.id === plan.id);
  }

  /** The values of a resource that this run creates or changes. */
  pending(type: string, name: unknown): Values | undefined {
    return this.#plans.get(`${type} ${String(name)}`)?.values;
  }

  /** Whether this run creates or changes any resource of the type. */
  changesAny(type: string): boolean {
    return [...this.#plans].some(([key, { values }]) => key.startsWith(`${type} `) && values);
  }

  /** Whether a plan has been made for the resource with this id. */
  hasPlanned(type: string, id: unknown): boolean {
    return [...this.#plans].some(([key, plan]) => key.startsWith(`${type} `) && plan.id === id);
  }
}

interface Planned {
  /** Of the resource that is changed or replaced. */
  readonly id: unknown;
  /** Absent if nothing changes. */
  readonly values?: Values;
}

/** The protocol does not say that a plan precedes a destruction, but the command line of the parent process does. */
export async function isParentDestroying(
  env: Readonly<Record<string, string | undefined>>,
): Promise<boolean> {
  const line = await readFile(`/proc/${process.ppid}/cmdline`, 'utf8').catch(() => '');
  return isDestruction(line.split('\0').slice(1), env);
}

export function isDestruction(
  args: readonly string[],
  env: Readonly<Record<string, string | undefined>>,
): boolean {
  const command = args.find((word) => !word.startsWith('-'));
  const added = `${env['TF_CLI_ARGS'] ?? ''} ${env[`TF_CLI_ARGS_${command}`] ?? ''}`.split(/\s+/);
  const hasFlag = [...args, ...added].some((word) => /^--?destroy(=true)?$/.test(word));
  return command === 'destroy' || hasFlag;
}
