// Checks that the disks of a copy are one instant of the guest. guest.c describes what it writes.

const blockBytes = 4096;
const sectorBytes = 512;
const blocksPerMiB = 256;
const batch = 4;
const discarded = 0xffff_ffff;

/** What is known about the instant of a copy. */
export interface Instant {
  readonly minRound: number;
  readonly maxRound: number;
  /** The disks that it must have. One that was being added or removed is not listed. */
  readonly disks: readonly string[];
}

interface Header {
  readonly serial: number;
  readonly round: number;
  readonly batches: number;
  readonly firstBatches: readonly number[];
}

function headerOf(image: Buffer): Header {
  const words = Array.from({ length: 67 }, (_, index) => image.readUInt32LE(4 * index));
  const [serial = 0, round = 0, batches = 0, ...rest] = words;
  return { serial, round, batches, firstBatches: rest.filter((first) => first !== 0) };
}

function mix(seed: number): number {
  let x = Math.imul(seed ^ (seed >>> 16), 0x85ebca6b);
  x = Math.imul(x ^ (x >>> 13), 0xc2b2ae35);
  return (x ^ (x >>> 16)) >>> 0;
}

/** `request_of` and `model_apply` of guest.c. */
function apply(words: Uint32Array, { serial, firstBatches }: Header, number: number): void {
  const a = mix(number * 32 + serial);
  const size = blocksPerMiB * firstBatches.filter((first) => first <= number / batch).length;
  const blocks = 1 + ((a >>> 8) % ((a >>> 16) % 4 === 0 ? 32 : 4));
  const span = (a >>> 24) % 8 === 0 ? size - blocks : blocksPerMiB / 2;
  const first = size - blocks - (mix(a) % span);
  for (let block = first; block < first + blocks; block++) {
    words[block] = [0, discarded][a % 6] ?? (number << 12) | (block & 0xfff);
  }
}

/** With `isInBatch`, any part of the batch after the header's may be there too. */
function diskProblem(image: Buffer, header: Header, isInBatch: boolean): string | null {
  if (image.length < header.firstBatches.length * 2 ** 20) return 'it is too short';
  const words = new Uint32Array(image.length / blockBytes);
  const next = header.batches * batch;
  for (let number = batch; number < next; number++) apply(words, header, number);
  const states = [words.slice()];
  for (let number = next; isInBatch && next > 0 && number < next + batch; number++) {
    apply(words, header, number);
    states.push(words.slice());
  }
  for (let at = blockBytes; at < image.length; at += sectorBytes) {
    const block = Math.floor(at / blockBytes);
    const word = image.readUInt32LE(at);
    const allowed = states.map((state) => state[block] ?? 0);
    const isUniform =
      image.compare(image, at, at + sectorBytes - 4, at + 4, at + sectorBytes) === 0;
    if (allowed.includes(discarded) || (isUniform && allowed.includes(word))) continue;
    const found = isUniform ? word.toString(16) : 'foreign data';
    return `block ${block} has ${found}, not ${allowed[0]?.toString(16)}`;
  }
  return null;
}

/** Why these images, by the name of their disk, are not that instant; null if they are. */
export function instantProblem(
  images: ReadonlyMap<string, Buffer>,
  { minRound, maxRound, disks: required }: Instant,
): string | null {
  const missing = required.find((name) => !images.has(name));
  if (missing !== undefined) return `${missing} is missing`;
  const all = [...images].map(([name, image]) => ({ name, image, header: headerOf(image) }));
  const disks = all
    .filter(({ name }) => required.includes(name))
    .sort((a, b) => a.header.serial - b.header.serial);
  const rounds = disks.map(({ header }) => header.round);
  const newest = rounds[0] ?? 0;
  if (rounds.some((round) => round < minRound || round > maxRound)) {
    return `it has the rounds ${rounds.join(', ')}, but was made from ${minRound} to ${maxRound}`;
  }
  if (rounds.some((round, index) => round < newest - 1 || round > (rounds[index - 1] ?? round))) {
    return `its disks never had the rounds ${rounds.join(', ')} together`;
  }
  const inBatch = disks.find(({ header }) => header.round < newest) ?? disks[0];
  for (const disk of all) {
    const problem = diskProblem(disk.image, disk.header, disk === inBatch || !disks.includes(disk));
    if (problem !== null) return `${disk.name} at round ${disk.header.round}: ${problem}`;
  }
  return null;
}
