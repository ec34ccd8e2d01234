// Reads a VM from a YAML file (`vm create -f vm.yaml`). An error names the key and its line.

import { dirname, resolve } from 'node:path';
import { isMap, isNode, isPair, isScalar, LineCounter, type Node, parseDocument } from 'yaml';
import type { CloudInitBody } from '../../api/schema/devices.ts';
import { compileCheck, formatPath, type Problem } from '../../api/schema/problems.ts';
import { VmRequestSchema } from '../../api/schema/vm-request.ts';
import { limits } from '../../model/limits.ts';
import { parseSize, sizeSyntax } from '../../model/quantities.ts';
import type { VmSource } from '../images/import.ts';
import { UsageError } from '../shell/failure.ts';
import { defined, withHome } from '../shell/settings.ts';
import { readSshKeys, readUserData } from './cloud-init-files.ts';
import { readyWhenValue, whenHungValue } from './restart-rules.ts';
import { renamedKeys, type VmFile, VmFileSchema } from './vm-file-schema.ts';

const checkFile = compileCheck(VmFileSchema);
const checkRequest = compileCheck(VmRequestSchema);

/** Parses `text`, the content of `file`. `name`, if given, overrides the name in it. Relative paths start at the file's
 * folder. */
export async function readVmFile(
  text: string,
  file: string,
  name: string | undefined,
): Promise<VmSource> {
  const lines = new LineCounter();
  const document = parseDocument(text, { lineCounter: lines, prettyErrors: false });
  const broken = document.errors[0];
  if (broken !== undefined) {
    throw wrong(file, lines.linePos(broken.pos[0]).line, `invalid YAML: ${broken.message}`);
  }
  const lineOf = (path: readonly string[]): number => {
    const offset = offsetOf(document.contents, path);
    return offset === null ? 1 : lines.linePos(offset).line;
  };
  const content: unknown = document.toJS();
  const value =
    name !== undefined && typeof content === 'object' && content !== null
      ? { ...content, name }
      : content;
  failOn(checkFile(value), (path) => path);
  const spec = value as VmFile;
  for (const [former, current] of renamedKeys) {
    if (spec[former] === undefined || spec[current] === undefined) continue;
    throw wrong(
      file,
      lineOf([former]),
      `\`${former}\` is the former name of \`${current}\`: give only one`,
    );
  }

  const sizeOf = (size: string | number, path: readonly string[]): number => {
    const bytes = parseSize(size);
    if (bytes !== null) return bytes;
    const text = `\`${formatPath(path)}\` is ${JSON.stringify(size)}: expected ${sizeSyntax}`;
    throw wrong(file, lineOf(path), text);
  };
  const near = (path: string): string => resolve(dirname(file), withHome(path));
  const { memory, disks: described, cdrom, cloudInit: seed, ...rest } = withApiNames(spec);
  const disks = described.map(({ size, from, ...disk }, index) => {
    const path = ['disks', String(index)];
    if (((size ?? from) === undefined) === (disk.path === undefined)) {
      const text = `\`${formatPath(path)}\`: expected \`size\` (a new disk), \`from\` (an image to import) or \`path\` (a disk on shared storage)`;
      throw wrong(file, lineOf(path), text);
    }
    const sized = size === undefined ? {} : { sizeBytes: sizeOf(size, [...path, 'size']) };
    if (from === undefined) return { ...disk, ...sized };
    const { format, ...settings } = disk;
    return { ...settings, ...sized, image: { file: near(from), ...defined({ format }) } };
  });
  const request = { ...rest, memoryBytes: sizeOf(memory, ['memory']), disks };
  // An image's size is not known yet.
  const sizedDisks = disks.map((disk) => {
    if (!('image' in disk)) return disk;
    const { image: _, ...plain } = disk;
    return { sizeBytes: limits.minDiskBytes, ...plain };
  });
  failOn(checkRequest({ ...request, disks: sizedDisks }), (path) =>
    path.map((step) => ({ memoryBytes: 'memory', sizeBytes: 'size' })[step] ?? step),
  );
  if (seed?.userData !== undefined && seed.userDataFile !== undefined) {
    const text = '`userData` and `userDataFile` exclude each other';
    throw wrong(file, lineOf(['cloudInit', 'userDataFile']), text);
  }
  return {
    ...(request as VmSource), // `checkRequest` has checked the formats of disks at paths
    ...defined({ cdrom: cdrom && near(cdrom), cloudInit: seed && (await withFiles(seed, near)) }),
  };

  function failOn(
    problems: readonly Problem[],
    inFile: (path: readonly string[]) => string[] | readonly string[],
  ): void {
    const first = problems[0];
    if (first === undefined) return;
    const text = first.text.replace('memoryBytes', 'memory').replace('sizeBytes', 'size');
    throw wrong(file, lineOf(inFile(first.path)), text);
  }
}

/** The API, like the stored definition, keeps the names and values of the first release. */
function withApiNames({ antiAffinity, storageHosts, readyWhen, whenHung, ...rest }: VmFile) {
  return {
    ...rest,
    ...defined({
      separate: antiAffinity,
      hosts: storageHosts,
      readyWhen: readyWhen && readyWhenValue(readyWhen),
      whenHung: whenHung && whenHungValue(whenHung),
    }),
  };
}

async function withFiles(
  seed: NonNullable<VmFile['cloudInit']>,
  near: (path: string) => string,
): Promise<CloudInitBody> {
  const { sshKeyFiles = [], userDataFile, ...plain } = seed;
  const read = await Promise.all(sshKeyFiles.map((path) => readSshKeys(near(path))));
  const sshKeys = [...(plain.sshKeys ?? []).map((key) => key.trim()), ...read.flat()];
  return {
    ...plain,
    ...(sshKeys.length === 0 ? {} : { sshKeys }),
    ...(userDataFile === undefined ? {} : { userData: await readUserData(near(userDataFile)) }),
  };
}

function wrong(file: string, line: number, text: string): UsageError {
  return new UsageError(`${file}, line ${line}: ${text}.`, '');
}

/** The offset of a key in the text; for a missing key, that of the place where it would be. */
function offsetOf(root: Node | null, path: readonly string[]): number | null {
  let node: unknown = root;
  let offset = isNode(root) ? (root.range?.[0] ?? null) : null;
  for (const step of path) {
    if (isMap(node)) {
      const pair = node.items.find(
        (item) => isPair(item) && isScalar(item.key) && String(item.key.value) === step,
      );
      if (pair === undefined) return offset;
      offset = (pair.key as Node).range?.[0] ?? offset;
      node = pair.value;
    } else {
      node = (node as { items?: readonly unknown[] } | null)?.items?.[Number(step)];
      offset = isNode(node) ? (node.range?.[0] ?? offset) : offset;
    }
  }
  return offset;
}
