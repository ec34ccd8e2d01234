// Measures all that given objects keep in memory, by walking a snapshot of V8's heap. That also reaches private fields and the
// variables of closures. The walk stops at whatever the simulator, a test or Node has defined.

import { getHeapSnapshot } from 'node:v8';

export interface Size {
  bytes: number;
  /** References to other values, or files. Unlike the bytes of a hash table, they grow by one at a time. */
  items: number;
}

/** By place: the field of a class, as `Tombstones.#knownSinceMs`, or a closure's variable, as `directory.ts entries`. A place
 * has all that is reached through it, up to the next class or closure. */
export type Sizes = Map<string, Size>;

export function addSize(sizes: Sizes, place: string, bytes: number, items: number): void {
  const size = sizes.get(place);
  if (size === undefined) return void sizes.set(place, { bytes, items });
  size.bytes += bytes;
  size.items += items;
}

/** The snapshot knows it by its name. */
class HeapWalkRoots {
  static current: HeapWalkRoots | null = null;
  readonly groups: readonly (readonly object[])[];

  constructor(groups: readonly (readonly object[])[]) {
    this.groups = groups;
  }
}

/** The sizes of each group of objects. What several groups reach counts for the first. A place that `isWhole` gets all that only it
 * reaches, also in other classes and closures. */
export async function walkHeap(
  groups: readonly (readonly object[])[],
  isWhole: (place: string) => boolean,
): Promise<Sizes[]> {
  HeapWalkRoots.current = new HeapWalkRoots(groups);
  const chunks: Buffer[] = [];
  for await (const chunk of getHeapSnapshot()) chunks.push(chunk as Buffer);
  HeapWalkRoots.current = null;
  const heap = new Heap(JSON.parse(Buffer.concat(chunks).toString()) as Snapshot);
  return heap.groups().map((roots) => heap.walk(roots, isWhole));
}

interface Snapshot {
  readonly snapshot: {
    readonly meta: Record<`${'node' | 'edge' | 'location'}_fields`, string[]> &
      Record<`${'node' | 'edge'}_types`, [string[]]>;
  };
  readonly nodes: number[];
  readonly edges: number[];
  readonly locations: number[];
  readonly strings: string[];
}

interface Visit {
  readonly node: number;
  readonly place: string;
  /** Of the nearest function or class on the way. */
  readonly file: string;
}

interface Edge {
  readonly type: string;
  readonly name: string;
  readonly to: number;
}

/** V8's own references that lead to a program's data. Numbered ones are the slots of tables. */
const dataEdges =
  /^(\d+|context|previous|table|buffer|backing_store|bound_\w+|reactions_or_result|first|second|parent|parameters_and_registers)$/;
/** Their references are also listed as the object's own, so only their bytes count. */
const backingStores = ['elements', 'properties'];
const isProductFile = (file: string): boolean =>
  /\/src\//.test(file) && !/\/(src\/simulator|node_modules)\//.test(file);

class Heap {
  readonly #data: Snapshot;
  readonly #nodeFields: number;
  readonly #offsets: Readonly<Record<string, number>>;
  readonly #firstEdge: Uint32Array;
  /** The source file of each function, and of each object's class. */
  readonly #files = new Map<number, string>();
  readonly #isSeen: Uint8Array;

  constructor(data: Snapshot) {
    const { node_fields: fields, edge_fields: edgeFields } = data.snapshot.meta;
    this.#data = data;
    this.#nodeFields = fields.length;
    this.#offsets = Object.fromEntries(fields.map((name, offset) => [name, offset]));
    const count = data.nodes.length / fields.length;
    this.#isSeen = new Uint8Array(count);
    this.#firstEdge = new Uint32Array(count + 1);
    for (let node = 0; node < count; node += 1) {
      const edges = this.#field(node, 'edge_count') * edgeFields.length;
      this.#firstEdge[node + 1] = this.#firstEdge[node]! + edges;
    }
    this.#findFiles();
  }

  groups(): number[][] {
    const elements = (array: number) =>
      this.#edges(array).flatMap(({ type, to }) => (type === 'element' ? to : []));
    for (let node = 0; node < this.#isSeen.length; node += 1) {
      if (this.#name(node) !== HeapWalkRoots.name || this.#type(node) !== 'object') continue;
      const groups = this.#follow(node, 'groups');
      if (groups !== undefined) return elements(groups).map(elements);
    }
    throw new Error('the snapshot lacks the roots');
  }

  /** Breadth first, so that a value counts where the shortest path leads to it. */
  walk(roots: readonly number[], isWhole: (place: string) => boolean): Sizes {
    const sizes: Sizes = new Map();
    const queue = roots.map((node): Visit => ({ node, place: 'root', file: '' }));
    const wholes: Visit[] = [];
    for (const visit of queue) {
      for (const next of this.#visit(visit, sizes))
        (next.place !== visit.place && isWhole(next.place) ? wholes : queue).push(next);
    }
    for (const visit of wholes)
      for (const next of this.#visit(visit, sizes)) wholes.push({ ...next, place: visit.place });
    return sizes;
  }

  /** Counts a value, unless it has been counted, and returns those that it refers to. */
  #visit({ node, place, file: outer }: Visit, sizes: Sizes): Visit[] {
    if (this.#isSeen[node] === 1) return [];
    this.#isSeen[node] = 1;
    // What a weak collection holds lives only as long as its keys.
    if (
      !isProductFile(this.#files.get(node) ?? '/src/') ||
      /^Weak(Map|Set|Ref)$/.test(this.#name(node))
    )
      return [];
    const file = this.#files.get(node)?.split('/').at(-1) ?? outer;
    const isInstance = this.#files.has(node) && this.#type(node) === 'object';
    const found: Visit[] = [];
    let bytes = this.#field(node, 'self_size');
    for (const { type, name, to } of this.#edges(node)) {
      if (type === 'internal' && backingStores.includes(name))
        bytes += this.#field(to, 'self_size');
      if (!this.#isData(type, name, to)) continue;
      const field = type === 'property' && isInstance ? `${this.#name(node)}.${name}` : place;
      found.push({ node: to, place: type === 'context' ? `${file} ${name}` : field, file });
    }
    addSize(sizes, place, bytes, found.length);
    return found;
  }

  #isData(type: string, name: string, to: number): boolean {
    if (['code', 'synthetic', 'object shape'].includes(this.#type(to))) return false;
    if (this.#name(to).startsWith('system / NativeContext')) return false;
    if (type === 'internal') return dataEdges.test(name);
    if (type === 'property') return name !== '__proto__' && name !== 'prototype';
    return type === 'element' || type === 'context';
  }

  #findFiles(): void {
    const { locations, snapshot } = this.#data;
    const fields = snapshot.meta.location_fields;
    const [object, script] = [fields.indexOf('object_index'), fields.indexOf('script_id')];
    const names = new Map<number, string>();
    const located: [node: number, script: number][] = [];
    for (let at = 0; at < locations.length; at += fields.length) {
      const [node, id] = [locations[at + object]! / this.#nodeFields, locations[at + script]!];
      located.push([node, id]);
      if (names.has(id) || this.#type(node) !== 'closure') continue;
      const shared = this.#follow(node, 'shared');
      const source = this.#edges(shared ?? node).find(({ name }) => name.startsWith('script'));
      if (source !== undefined) names.set(id, this.#name(source.to));
    }
    for (const [node, id] of located) this.#files.set(node, names.get(id) ?? '');
  }

  #field(node: number, name: string): number {
    return this.#data.nodes[node * this.#nodeFields + this.#offsets[name]!]!;
  }

  #name(node: number): string {
    return this.#data.strings[this.#field(node, 'name')]!;
  }

  #type(node: number): string {
    return this.#data.snapshot.meta.node_types[0][this.#field(node, 'type')]!;
  }

  #follow(node: number, name: string): number | undefined {
    return this.#edges(node).find((edge) => edge.name === name)?.to;
  }

  /** An edge has the fields type, name or index, and target. */
  #edges(node: number): Edge[] {
    const { edges, strings, snapshot } = this.#data;
    const found: Edge[] = [];
    const step = snapshot.meta.edge_fields.length;
    for (let at = this.#firstEdge[node]!; at < this.#firstEdge[node + 1]!; at += step) {
      const type = snapshot.meta.edge_types[0][edges[at]!]!;
      const name = type === 'element' || type === 'hidden' ? '' : strings[edges[at + 1]!]!;
      found.push({ type, name, to: edges[at + 2]! / this.#nodeFields });
    }
    return found;
  }
}
