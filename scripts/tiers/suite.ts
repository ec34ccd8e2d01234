// The columns of the table of tests (table.ts).

/** A row of the table. `make test-NAME` runs it. */
export interface Suite {
  readonly name: string;
  /** The make targets that the suite needs, perhaps depending on `ARGS`. By default the test packages, the build and the guest. */
  readonly needs?: readonly string[] | ((args: readonly string[]) => readonly string[]);
  /** Makes the `.run.ts` files in `test/suites/NAME` a Vitest project, with these limits. A test without one sets its own. */
  readonly limitMinutes?: { readonly test?: number; readonly hook?: number };
  /** Of the concurrent tests in one file. */
  readonly maxConcurrency?: number;
  /** The project runs test/support/setup.ts before each file. */
  readonly hasSetUp?: true;
  /** Node loads the project's files, instead of Vite. */
  readonly bypassesVite?: true;
  /** The Vitest projects to run. By default the suite's own. */
  readonly projects?: readonly string[];
  /** Vitest's options. By default, tests print straight to the terminal. */
  readonly options?: readonly string[];
  /** The filters for files, unless `ARGS` is given. */
  readonly files?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** The tests run in a network namespace. */
  readonly hasOwnNetwork?: true;
  /** Beginnings of the paths whose change makes `make test-affected` run the suite, beside its own folder. */
  readonly paths?: readonly string[];
  readonly gate?: readonly Entry[];
  readonly rotation?: readonly Entry[];
}

/** One run of a suite in the gate or the rotation. */
export interface Entry {
  /** By default the suite's. */
  readonly name?: string;
  /** By default `test-SUITE`. */
  readonly target?: string;
  /** For `make`. `{seed}` stands for the first seed. */
  readonly variables?: readonly string[];
  /** An estimate for two busy cores. */
  readonly minutes: number;
  /** In addition to the suite's. */
  readonly paths?: readonly string[];
  /** The target has no test runner, so only its exit status counts. */
  readonly hasNoTotal?: true;
}
