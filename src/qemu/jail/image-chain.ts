// Finds the files of a disk at a path: the image, its backing chain and external data files. A jailed QEMU cannot open
// them, so its guard does, as root. The names come from headers that an earlier QEMU could write, so they are checked.
// Files are touched only by child processes, because a dead NFS mount blocks forever.

import { dirname } from 'node:path';
import type { PathDisk } from '../../model/vm/path-disk.ts';
import { type ToolError, toolBytes } from '../../platform/tool.ts';
import type { Clock } from '../../ports/clock.ts';
import type { ImageFile, ImageLayer } from '../devices/disks.ts';
import { isWithin } from '../passthrough/system-tree.ts';
import { isAnswered, notResponding, type PathKind, pathKind } from '../path-kind.ts';
import { hasForeignBacking, probedFormat, qcow2References } from './qcow2-header.ts';

/** A read that bypasses the page cache queues behind all other requests to a busy device. */
const readMs = 10_000;
const maxBackingFiles = 64;
const systemPaths = ['/etc', '/proc', '/sys'];
/** Formats whose images can have a backing file. Only that of qcow2 is followed. */
const chainedFormats = ['qcow2', 'qcow', 'qed', 'vmdk'];
const convertOrUnjail = 'flatten the disk with qemu-img convert, or set hypervisor.jail to false';

interface Search {
  readonly clock: Clock;
  readonly privatePaths: readonly string[];
}

async function inTime<T>(work: Promise<T>, clock: Clock, ms?: number): Promise<T> {
  if (await isAnswered(work, clock, ms)) return work;
  throw new Error(notResponding);
}

function output(program: string, args: readonly string[]): Promise<Buffer> {
  return toolBytes(program, args, { timeoutMs: 2 * readMs }).catch(({ said }: ToolError) => {
    throw new Error(said.split(': ').at(-1));
  });
}

/** Bypasses the page cache, which does not know what another host has written to a shared device. */
function startOf(path: string, { clock }: Search): Promise<Buffer> {
  const read = output('dd', [`if=${path}`, 'iflag=direct', 'bs=64K', 'count=1', 'status=none']);
  return inTime(read, clock, readMs);
}

async function realPaths(paths: readonly string[], { clock }: Search): Promise<string[]> {
  const found = output('realpath', ['--canonicalize-missing', '--zero', '--', ...paths]);
  return (await inTime(found, clock)).toString().split('\0').slice(0, -1);
}

/** Like QEMU, takes a relative name from the directory in the image's path, without resolving links first. */
const pathOf = (name: string, image: string): string =>
  name.startsWith('/') ? name : `${dirname(image)}/${name}`;

async function namedFile(path: string, search: Search): Promise<ImageFile> {
  const [real = '', ...forbidden] = await realPaths(
    [path, ...systemPaths, ...search.privatePaths],
    search,
  );
  const within = forbidden.find((folder) => isWithin(real, folder));
  if (within !== undefined) throw new Error(`guests get no access to ${within}`);
  const kind = await inTime(pathKind(real, search.clock), search.clock);
  if (typeof kind !== 'string') throw new Error(kind.problem);
  return { path: real, kind };
}

/** The guest can write a data file, so the image cannot name just any. */
async function dataFileOf(path: string, image: string, search: Search): Promise<ImageFile> {
  const file = await namedFile(path, search);
  const [folder = ''] = await realPaths([dirname(image)], search);
  if (file.kind === 'file' && dirname(file.path) === folder) return file;
  throw new Error("it must be a file in the image's directory");
}

const about = (what: string) => (error: Error) => {
  throw new Error(`${what}: ${error.message}`, { cause: error });
};

/** `named` is the path by which the image was reached. */
async function layerOf(
  file: ImageFile,
  named: string,
  format: string,
  search: Search,
  depth: number,
): Promise<ImageLayer> {
  const layer = { ...file, format, ...(chainedFormats.includes(format) ? { backing: null } : {}) };
  if (!chainedFormats.includes(format)) return layer;
  const start = await startOf(file.path, search);
  // Without its backing file the image would read as zeros where it has no data of its own.
  if (hasForeignBacking(format, start)) {
    throw new Error(`${named} is a ${format} image with a backing file; ${convertOrUnjail}`);
  }
  if (format !== 'qcow2') return layer;
  const { backingFile, backingFormat, dataFile } = qcow2References(start);
  const data =
    dataFile === null
      ? {}
      : {
          dataFile: await dataFileOf(pathOf(dataFile, named), named, search).catch(
            about(`data file ${dataFile}`),
          ),
        };
  if (backingFile === null) return { ...layer, ...data };
  if (depth === maxBackingFiles)
    throw new Error(`it has more than ${maxBackingFiles} backing files`);
  // QEMU takes what stands before a colon for a protocol, such as nbd or json.
  if (/^[^/]*:/.test(backingFile)) {
    throw new Error(`backing file ${backingFile} is not a plain path; ${convertOrUnjail}`);
  }
  const path = pathOf(backingFile, named);
  const failed = about(`backing file ${backingFile}`);
  const below = await namedFile(path, search).catch(failed);
  const belowFormat =
    backingFormat ?? probedFormat(await startOf(below.path, search).catch(failed));
  return { ...layer, ...data, backing: await layerOf(below, path, belowFormat, search, depth + 1) };
}

/** Rejects with the reason why the disk cannot be used. */
export function imageChain(
  { path, format }: PathDisk,
  kind: PathKind,
  search: Search,
): Promise<ImageLayer> {
  return layerOf({ path, kind }, path, format, search, 0);
}
