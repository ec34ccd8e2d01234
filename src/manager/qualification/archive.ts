// The reports of the runs that this host has led, in one sealed file. Nothing depends on them, so a damaged file is only
// logged. The results of power tests are kept apart, in the cluster settings.

import { Mutex } from '../../model/primitives/mutex.ts';
import { seal, unseal } from '../../model/primitives/seal.ts';
import { qualificationLimits } from '../../model/qualification/steps.ts';
import type { SmallFile } from '../../ports/small-file.ts';
import type { Qualification } from '../../schema/cluster/qualification.ts';
import type { HostContext } from '../context/host.ts';

interface Stored {
  readonly version: 1;
  /** The newest first. */
  readonly runs: readonly Qualification[];
}

export class Archive {
  readonly #context: HostContext;
  readonly #file: SmallFile | undefined;
  readonly #label: string;
  readonly #writes = new Mutex();
  #runs: Promise<readonly Qualification[]> | null = null;

  constructor(context: HostContext) {
    this.#context = context;
    this.#file = context.machineTests?.reports;
    this.#label = `qualifications ${context.clusterId} ${context.self}`;
  }

  all(): Promise<readonly Qualification[]> {
    this.#runs ??= this.#read().catch((error: unknown) => {
      this.#context.log.warn(`the reports of earlier qualifications are lost: ${String(error)}`);
      return [];
    });
    return this.#runs;
  }

  /** If it rejects, the report is still kept until the daemon ends. */
  save(run: Qualification): Promise<void> {
    this.#runs = this.all().then((all) =>
      [run, ...all.filter(({ id }) => id !== run.id)].slice(0, qualificationLimits.keptReports),
    );
    return this.#writes.run(async () => {
      const stored: Stored = { version: 1, runs: await this.all() };
      await this.#file?.write(seal(`${JSON.stringify(stored)}\n`, this.#label, 1));
    });
  }

  async #read(): Promise<readonly Qualification[]> {
    const { kind, content } = unseal((await this.#file?.read()) ?? null, this.#label);
    if (kind === 'missing') return [];
    if (kind !== 'sealed') throw new Error('their file is damaged');
    return (JSON.parse(content) as Stored).runs;
  }
}
