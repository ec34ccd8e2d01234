// Finds the name of one object in each placement group of a pool. The C interface of librados cannot address a placement
// group, so this computes what Ceph does: Bob Jenkins's lookup2 hash of the name, reduced by a stable modulo.
// Outside the default namespace, Ceph hashes the namespace, the byte 0x1f and the name (`pg_pool_t::hash_key`).

const shifts = [13, 8, 13, 12, 16, 5, 3, 10, 15];

function mix(state: Uint32Array): void {
  for (const [step, shift] of shifts.entries()) {
    const [own, next, last] = [0, 1, 2].map((i) => state[(step + i) % 3]) as [
      number,
      number,
      number,
    ];
    state[step % 3] = (own - next - last) ^ (step % 3 === 1 ? last << shift : last >>> shift);
  }
}

function hashOf(name: string): number {
  const length = Buffer.byteLength(name);
  const lastBlock = length - (length % 12);
  const bytes = Buffer.alloc(lastBlock + 12);
  bytes.write(name);
  const state = Uint32Array.of(0x9e3779b9, 0x9e3779b9, 0);
  for (let block = 0; block <= lastBlock; block += 12) {
    for (const [i, value] of state.entries()) {
      const word = bytes.readUInt32LE(block + 4 * i);
      state[i] = value + (block === lastBlock && i === 2 ? (word << 8) + length : word);
    }
    mix(state);
  }
  return state[2] as number;
}

function groupOf(name: string, groups: number): number {
  const mask = 2 ** Math.ceil(Math.log2(groups)) - 1;
  const group = hashOf(name) & mask;
  return group < groups ? group : group & (mask >>> 1);
}

/** The names by the number of their placement group. No such objects exist. */
export function probeObjects(groups: number, namespace: string): string[] {
  const prefix = namespace === '' ? '' : `${namespace}\x1f`;
  const names = new Map<number, string>();
  for (let number = 0; names.size < groups; number++) {
    const name = `holdfast-probe.${number}`;
    const group = groupOf(prefix + name, groups);
    if (!names.has(group)) names.set(group, name);
  }
  return Array.from({ length: groups }, (_, group) => names.get(group) as string);
}
