// Answers Terraform's calls: decodes their values, passes them to a resource or a data source, and encodes the result.

import type { ApiClient } from '../api/client/client.ts';
import { type Connect, connectionAttributes, connectionMeaning } from './connection.ts';
import { type DataSource, dataSources } from './data-sources.ts';
import { Diagnostics, stepsOf } from './diagnostics.ts';
import {
  adopt,
  apply,
  type Baseline,
  plan,
  refresh,
  remove,
  subject,
  type Tracked,
} from './life-cycle.ts';
import { blockOf } from './plugin/blocks.ts';
import type { Handlers, Replies, Requests, Value } from './plugin/messages.ts';
import type { Context, Resource } from './resources/resource.ts';
import { resources } from './resources/resources.ts';
import type { Attributes } from './schema/attributes.ts';
import {
  decodeValues,
  encodeValues,
  fromTerraform,
  hasUnknown,
  mapItems,
  type Values,
} from './schema/values.ts';

/** Throws if the provider has no connection. */
type ClientOf = () => ApiClient;

export function providerHandlers(connect: Connect): Handlers {
  let connected: ApiClient | null = null;
  const client: ClientOf = () => {
    if (connected !== null) return connected;
    throw new Error(
      "The provider's settings are known only after an apply. Apply what they depend on first, with -target.",
    );
  };
  return {
    GetProviderSchema: schemas,
    ValidateProviderConfig: () => ({}),
    async ConfigureProvider({ config }) {
      const diagnostics = new Diagnostics(connectionAttributes);
      const settings = decodeValues(connectionAttributes, config.msgpack) ?? {};
      try {
        connected = hasUnknown(settings) ? null : await connect(settings);
      } catch (error) {
        diagnostics.failure('Cannot connect to the Holdfast cluster', error);
      }
      return { diagnostics: diagnostics.list };
    },
    ValidateResourceConfig: (request) => new ResourceCall(request, client).validate(request),
    UpgradeResourceState: (request) => new ResourceCall(request, client).upgrade(request),
    ReadResource: (request) => new ResourceCall(request, client).read(request),
    PlanResourceChange: (request) => new ResourceCall(request, client).plan(request),
    ApplyResourceChange: (request) => new ResourceCall(request, client).apply(request),
    ImportResourceState: (request) => new ResourceCall(request, client).import(request),
    ValidateDataResourceConfig: () => ({}),
    ReadDataSource: (request) => readDataSource(request, client),
    // What has begun is finished, so that it reaches the state.
    StopProvider: () => ({}),
  };
}

function schemas(): Replies['Schemas'] {
  const schemaOf = (kind: unknown): object => {
    const { attributes, meaning } = kind as { attributes: Attributes; meaning: string };
    return { block: blockOf(attributes, meaning) };
  };
  return {
    provider: schemaOf({ attributes: connectionAttributes, meaning: connectionMeaning }),
    resourceSchemas: mapItems(resources, schemaOf),
    dataSourceSchemas: mapItems(dataSources, schemaOf),
    serverCapabilities: { planDestroy: true, getProviderSchemaOptional: true },
  };
}

async function readDataSource(
  { typeName, config }: Requests['Config'],
  client: ClientOf,
): Promise<Replies['State']> {
  const source = dataSources[typeName] as DataSource;
  const diagnostics = new Diagnostics(source.attributes);
  try {
    const found = await source.read(
      client(),
      decodeValues(source.attributes, config.msgpack) ?? {},
    );
    return { state: { msgpack: encodeValues(source.attributes, found) } };
  } catch (error) {
    diagnostics.failure(`Cannot read ${typeName}`, error);
    return { diagnostics: diagnostics.list };
  }
}

const jsonIn = (bytes: Uint8Array): unknown =>
  bytes.length === 0 ? null : JSON.parse(Buffer.from(bytes).toString());

/** One call about one resource. */
class ResourceCall {
  readonly #resource: Resource;
  readonly #diagnostics: Diagnostics;
  readonly #client: ClientOf;

  constructor({ typeName }: { typeName: string }, client: ClientOf) {
    this.#resource = resources[typeName] as Resource;
    this.#diagnostics = new Diagnostics(this.#resource.attributes);
    this.#client = client;
  }

  validate({ config }: Requests['Config']): Replies['Checked'] {
    const summary = `Invalid ${this.#resource.noun}`;
    try {
      for (const { path, text } of this.#resource.problems(this.#decode(config) ?? {})) {
        this.#diagnostics.error(summary, text, path);
      }
    } catch (error) {
      this.#diagnostics.failure(summary, error);
    }
    return { diagnostics: this.#diagnostics.list };
  }

  /** Attributes are only added, so a state of any release is read by their names. */
  upgrade({ rawState }: Requests['Stored']): Replies['State'] {
    return { state: this.#encode(fromTerraform(this.#resource.attributes, jsonIn(rawState.json))) };
  }

  read(request: Requests['Current']): Promise<Replies['State']> {
    const state = this.#decode(request.state) ?? {};
    const baseline = jsonIn(request.private) as Baseline | null;
    return this.#track('read', state, { state, baseline }, (context) =>
      refresh(this.#resource, context, state, baseline),
    );
  }

  plan(request: Requests['Change']): Replies['Planned'] {
    const resource = this.#resource;
    const [prior, config] = [this.#decode(request.prior), this.#decode(request.config)];
    if (prior !== null && config === null) resource.planRemoval?.(prior, this.#diagnostics);
    const planned = config && plan(resource, config, prior, this.#diagnostics);
    const keys = (prior && planned && resource.replacedBy?.(prior, planned)) ?? [];
    const shape = { kind: 'object', attributes: resource.attributes } as const;
    return {
      state: this.#encode(planned),
      requiresReplace: keys.map((key) => ({ steps: stepsOf(shape, [key]) })),
      private: request.private,
      diagnostics: this.#diagnostics.list,
    };
  }

  apply(request: Requests['Change']): Promise<Replies['Applied']> {
    const [prior, planned] = [this.#decode(request.prior), this.#decode(request.planned)];
    const before = { state: prior, baseline: jsonIn(request.private) as Baseline | null };
    if (planned === null) {
      return this.#track('remove', prior ?? {}, before, async (context) => {
        await remove(this.#resource, context, prior ?? {});
        return { state: null, baseline: null };
      });
    }
    const change = { config: this.#decode(request.config) ?? {}, prior, planned };
    return this.#track('apply', planned, before, (context) =>
      apply(this.#resource, context, change, before.baseline),
    );
  }

  async import({ typeName, id }: Requests['Import']): Promise<Replies['Imported']> {
    const diagnostics = this.#diagnostics;
    try {
      const state = await adopt(this.#resource, { client: this.#client(), diagnostics }, id);
      return { resources: [{ typeName, state: this.#encode(state) }] };
    } catch (error) {
      diagnostics.failure(`Cannot import ${id}`, error);
      return { resources: [], diagnostics: diagnostics.list };
    }
  }

  /** If the work fails, the resource stays as it was `before`. */
  async #track(
    verb: string,
    values: Values,
    before: Tracked,
    work: (context: Context) => Promise<Tracked>,
  ): Promise<Replies['State']> {
    const diagnostics = this.#diagnostics;
    let after = before;
    try {
      after = await work({ client: this.#client(), diagnostics });
    } catch (error) {
      diagnostics.failure(`Cannot ${verb} ${subject(this.#resource, values)}`, error);
    }
    return {
      state: this.#encode(after.state),
      private: Buffer.from(JSON.stringify(after.baseline)),
      diagnostics: diagnostics.list,
    };
  }

  #decode({ msgpack }: Value): Values | null {
    return decodeValues(this.#resource.attributes, msgpack);
  }

  #encode(values: Values | null): Value {
    return { msgpack: encodeValues(this.#resource.attributes, values) };
  }
}
