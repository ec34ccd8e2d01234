// The schema of the VM file: the keys of the API's request, with sizes as text and with paths of local files.

import { type Static, type TSchema, Type } from 'typebox';
import { limits } from '../../model/limits.ts';
import { defaultPolicy } from '../../model/policy.ts';
import { durationSyntax, sizeSyntax } from '../../model/quantities.ts';
import type { SettingType } from '../../model/vm/settings/setting.ts';
import { settingKeys, settingOf } from '../../model/vm/settings/values.ts';
import { fileKeyOf, wordsOf } from '../../model/vm/settings/words.ts';
import { imageFormats } from '../../platform/images/qemu-img.ts';
import { closed, field, type KeyNotes, optional } from '../../schema/common.ts';
import { Iops, limitsSchema } from '../../schema/storage/disk-limits.ts';
import { Policy, policyKeys } from '../../schema/storage/policy.ts';
import { cloudInit } from '../../schema/vm/devices.ts';
import { limitsMeaning } from '../../schema/vm/machine.ts';
import { settingSchema } from '../../schema/vm/settings.ts';
import { bootMeaning, diskKeys, VmRequestSchema } from '../../schema/vm/vm-request.ts';

const notesOf = (schema: object): KeyNotes => schema;

const api = VmRequestSchema.properties;
const Size = Type.Union([Type.String(), Type.Integer()], { description: sizeSyntax });
const File = Type.String({ minLength: 1, description: 'the path of a file' });

const Format = Type.Enum([...imageFormats], { description: `one of ${imageFormats.join(', ')}` });

const withDefault = (key: 'failuresToTolerate' | 'stripes') =>
  optional(policyKeys[key], notesOf(policyKeys[key]).meaning ?? '', `\`${defaultPolicy[key]}\``);

const limitsKey = (meaning = '') =>
  optional(
    limitsSchema(Iops, Size),
    `${meaning} A bandwidth is a size, such as \`100MiB\`.`,
    'none',
  );

export const FilePolicySchema = closed({
  ...policyKeys,
  failuresToTolerate: withDefault('failuresToTolerate'),
  stripes: withDefault('stripes'),
  limits: limitsKey(notesOf(policyKeys.limits).meaning),
});

const FilePolicy = Type.Union([Policy.anyOf[0], FilePolicySchema], {
  description: 'the name of a storage policy, or its keys, such as failuresToTolerate',
});

/** The key `policy`, with what the API says about `like`. */
function policyKey(like: object) {
  const { meaning = '', defaultText } = notesOf(like);
  return optional(FilePolicy, meaning, defaultText);
}

/** How a file writes the values of a type; undefined: as the API does. */
function fileSchemaOf(type: SettingType): TSchema | undefined {
  if (type.kind === 'memory') return Size;
  if (type.kind === 'duration') return Type.String({ description: durationSyntax });
  if (type.kind !== 'choice' || type.words === undefined) return undefined;
  const words = wordsOf(type);
  return Type.Enum([...words, ...Object.keys(type.words)], { description: words.join(' or ') });
}

const settings: Record<never, TSchema> = Object.fromEntries(
  settingKeys.map((key) => {
    const setting = settingOf(key);
    return [fileKeyOf(key), settingSchema(setting, fileSchemaOf(setting.type))];
  }),
);

const DiskKeys = closed({
  label: diskKeys.label,
  size: optional(
    Size,
    'Size of a new disk: 1 MiB to 62 TiB, a multiple of 4 KiB. With `from`, it makes the disk larger than the image.',
    'with `from`, the size of the image',
  ),
  from: optional(
    File,
    'Image to import: `image:NAME` of the library, a URL or a file. The command reads a file, with the permissions of its user.',
  ),
  full: diskKeys.full,
  backingFiles: optional(
    Type.Array(File, { description: 'a list of files' }),
    'The backing chain of `from`, the nearest file first. It is flattened into the new disk.',
    'an image with a backing file is refused',
  ),
  backingFormats: optional(
    Type.Array(Format, { description: 'a list of formats' }),
    'The formats of `backingFiles`.',
    'as the images record them',
  ),
  path: diskKeys.path,
  unfenced: diskKeys.unfenced,
  storage: diskKeys.storage,
  image: diskKeys.image,
  format: optional(
    Format,
    'Format of `from`, or of `path` (raw or qcow2 only). Give `raw` for a raw image that an untrusted guest has written.',
    '`from`: by content. `path`: `qcow2` for `*.qcow2`, else `raw`',
  ),
  policy: policyKey(diskKeys.policy),
  required: diskKeys.required,
  scratch: diskKeys.scratch,
  bus: diskKeys.bus,
  serial: diskKeys.serial,
  backup: diskKeys.backup,
  limits: limitsKey(limitsMeaning),
});

const Disk = Type.Union([Type.String(), Type.Integer(), DiskKeys], {
  description: 'a size, or a map with a `size`, a `from` or a `path`',
});

const CloudInit = closed({
  sshKeys: cloudInit.sshKeys,
  sshKeyFiles: optional(
    Type.Array(File, { description: 'a list of files' }),
    'Files with more public keys.',
  ),
  ip: cloudInit.ip,
  userData: cloudInit.userData,
  userDataFile: optional(File, 'File with the user data, instead of `userData`.'),
  unattend: cloudInit.unattend,
  unattendFile: optional(File, 'The answer file, instead of `unattend`.'),
});

export const VmFileSchema = closed({
  name: api.name,
  ...settings,
  memory: field(Size, 'Memory size: 16 MiB to 8 TiB.'),
  disks: field(
    Type.Array(Disk, {
      minItems: 1,
      maxItems: limits.maxDisks,
      description: 'a list of disks, each with a `size`, a `from` or a `path`',
    }),
    `1 to ${limits.maxDisks} disks, named \`disk0\`, \`disk1\` and so on. A plain size, such as \`20GiB\`, stands for \`{size: 20GiB}\`.`,
  ),
  policy: policyKey(api.policy),
  storageHosts: api.hosts,
  objectHosts: api.objectHosts,
  cdrom: optional(
    File,
    'ISO image to import as the disk object `cdrom`: a file, `image:NAME` or a URL. The VM starts without it if it is inaccessible.',
  ),
  cdrom2: optional(File, 'ISO image for a second drive, such as one with drivers.'),
  boot: optional(
    api.boot,
    bootMeaning,
    '`disk`; `counter` with only empty disks and none of `cdrom`, `bootOrder`, `os`, `firmware`, `secureBoot` and `tpm`',
  ),
  efivars: optional(
    File,
    "UEFI variables to import at creation: libvirt's nvram file, or Proxmox's efidisk0. Implies `firmware: uefi`.",
  ),
  tpmState: optional(
    File,
    "TPM state to import at creation: swtpm's `tpm2-00.permall`, or Proxmox's tpmstate0. Implies `tpm`.",
  ),
  nics: api.nics,
  deviceNames: api.deviceNames,
  baseCpuFlags: api.baseCpuFlags,
  cloudInit: optional(
    CloudInit,
    'Gives the guest a NoCloud seed, with the name of the VM as host name. Operators can read it.',
  ),
});
export type VmFile = Static<typeof VmFileSchema>;

/** For a VM that is named on the command line. */
export const RenamedVmFileSchema = closed({
  ...VmFileSchema.properties,
  name: Type.Optional(Type.String()),
});
