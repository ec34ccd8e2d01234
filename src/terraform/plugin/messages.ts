// The calls of Terraform's plugin protocol 6 that the provider answers, with the fields that it uses. Only the numbers
// and types of fields are on the wire, so calls whose messages are alike share them. Terraform tolerates the absence of
// the other calls, or makes them only for features that the provider does not announce.

import type { MethodDefinition } from '@grpc/grpc-js';
import protobuf from 'protobufjs';
import type { Diagnostic } from '../diagnostics.ts';

const declarations = `syntax = "proto3";
message Nothing {}
message Value { bytes msgpack = 1; }
message Step { oneof by { string attribute_name = 1; int64 element_key_int = 3; } }
message Path { repeated Step steps = 1; }
message Diagnostic { int32 severity = 1; string summary = 2; string detail = 3; Path attribute = 4; }

message Attribute {
  string name = 1; bytes type = 2; string description = 3;
  bool required = 4; bool optional = 5; bool computed = 6; bool sensitive = 7;
}
message Nested { string type_name = 1; Block block = 2; int32 nesting = 3; }
message Block { repeated Attribute attributes = 2; repeated Nested block_types = 3; string description = 4; }
message Schema { Block block = 2; }
message Capabilities { bool plan_destroy = 1; bool get_provider_schema_optional = 2; }
message Schemas {
  Schema provider = 1; map<string, Schema> resource_schemas = 2; map<string, Schema> data_source_schemas = 3;
  Capabilities server_capabilities = 6;
}

message Config { string type_name = 1; Value config = 2; }
message Checked { repeated Diagnostic diagnostics = 1; }
message RawState { bytes json = 1; }
message Stored { string type_name = 1; RawState raw_state = 3; }
message Current { string type_name = 1; Value state = 2; bytes private = 3; }
message State { Value state = 1; repeated Diagnostic diagnostics = 2; bytes private = 3; }
message Change { string type_name = 1; Value prior = 2; Value planned = 3; Value config = 4; bytes private = 5; }
message Planned { Value state = 1; repeated Path requires_replace = 2; bytes private = 3; repeated Diagnostic diagnostics = 4; }
message Applied { Value state = 1; bytes private = 2; repeated Diagnostic diagnostics = 3; }
message Import { string type_name = 1; string id = 2; }
message Imported { repeated Current resources = 1; repeated Diagnostic diagnostics = 2; }`;

/** The request and the reply of each call. */
const calls = {
  GetProviderSchema: ['Nothing', 'Schemas'],
  ValidateProviderConfig: ['Nothing', 'Nothing'],
  ConfigureProvider: ['Config', 'Checked'],
  ValidateResourceConfig: ['Config', 'Checked'],
  UpgradeResourceState: ['Stored', 'State'],
  ReadResource: ['Current', 'State'],
  PlanResourceChange: ['Change', 'Planned'],
  ApplyResourceChange: ['Change', 'Applied'],
  ImportResourceState: ['Import', 'Imported'],
  ValidateDataResourceConfig: ['Nothing', 'Nothing'],
  ReadDataSource: ['Config', 'State'],
  StopProvider: ['Nothing', 'Nothing'],
} as const;

export interface Value {
  readonly msgpack: Uint8Array;
}

export interface Requests {
  Nothing: object;
  Config: { typeName: string; config: Value };
  Stored: { typeName: string; rawState: { json: Uint8Array } };
  Current: { typeName: string; state: Value; private: Uint8Array };
  Change: { typeName: string; prior: Value; planned: Value; config: Value; private: Uint8Array };
  Import: { typeName: string; id: string };
}

interface StateReply {
  state?: Value;
  private?: Uint8Array;
  diagnostics?: readonly Diagnostic[];
}

export interface Replies {
  Nothing: object;
  Schemas: object;
  Checked: Pick<StateReply, 'diagnostics'>;
  State: StateReply;
  Planned: StateReply & { requiresReplace?: readonly Diagnostic['attribute'][] };
  Applied: StateReply;
  Imported: Replies['Checked'] & { resources: readonly Omit<Requests['Current'], 'private'>[] };
}

type Calls = typeof calls;

export type Handlers = {
  readonly [Call in keyof Calls]: (
    request: Requests[Calls[Call][0]],
  ) => Replies[Calls[Call][1]] | Promise<Replies[Calls[Call][1]]>;
};

const { root } = protobuf.parse(declarations);

type Method = MethodDefinition<object, object>;

function method(path: string, requestName: string, replyName: string): Method {
  const [request, reply] = [root.lookupType(requestName), root.lookupType(replyName)];
  return {
    path,
    requestStream: false,
    responseStream: false,
    requestSerialize: (value) => Buffer.from(request.encode(value).finish()),
    requestDeserialize: (bytes) => request.decode(bytes),
    responseSerialize: (value) => Buffer.from(reply.encode(value).finish()),
    responseDeserialize: (bytes) => reply.decode(bytes),
  };
}

export const providerService: Readonly<Record<string, Method>> = Object.fromEntries(
  Object.entries(calls).map(([name, [request, reply]]) => [
    name,
    method(`/tfplugin6.Provider/${name}`, request, reply),
  ]),
);

export const controllerService = {
  Shutdown: method('/plugin.GRPCController/Shutdown', 'Nothing', 'Nothing'),
};
