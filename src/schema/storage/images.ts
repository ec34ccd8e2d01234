// Schemas of the image library, and of the ISO images in a VM's drives.

import { Type } from 'typebox';
import { imageKinds } from '../../model/images/image.ts';
import { limits } from '../../model/limits.ts';
import { cdromNames } from '../../model/vm/vm.ts';
import {
  between,
  boolean,
  closed,
  field,
  type Infer,
  integer,
  marked,
  number,
  optional,
  text,
  textOrNull,
  texts,
  textUpTo,
  VmIdText,
  VmName,
} from '../common.ts';
import { Policy, StoragePolicySchema } from './policy.ts';

export const HostSource = marked(
  'image',
  Type.String({
    pattern: '^(image:|[Hh][Tt][Tt][Pp][Ss]?://)\\S+$',
    maxLength: 4096,
    description: '`image:NAME`, or an HTTP or HTTPS URL',
  }),
);

const Kind = field(
  Type.Enum([...imageKinds], { description: 'disk or iso' }),
  'What it is for: a disk, or a CD-ROM drive.',
);
const Bytes = between(1, limits.maxDiskBytes, 'a number of bytes');
const digest = '(sha256:)?[0-9a-fA-F]{64}|(sha512:)?[0-9a-fA-F]{128}';
const newImage = {
  name: field(VmName, 'Name of the image, unique in the library.'),
  policy: optional(Policy, 'Its storage policy.', "the cluster's default policy"),
};

export const ImageSchema = closed({
  id: field(VmIdText, 'Its id.'),
  name: text('A disk or a drive uses it as `image:NAME`.'),
  kind: Kind,
  sizeBytes: integer('The size that a guest sees.'),
  source: text('The name of its file, or its URL without password and query.'),
  checksum: textOrNull('Of that file, as `ALGORITHM:HEX`. Null for an upload without one.'),
  addedAt: number('Milliseconds since 1970.'),
  policy: field(StoragePolicySchema, 'Its storage policy.'),
  state: field(
    Type.Enum(['adding', 'ready', 'degraded', 'inaccessible', 'removing']),
    'It can be used while it is `ready` or `degraded`.',
  ),
  hosts: texts('The hosts that have a replica.'),
  problems: texts('Why it is degraded or inaccessible.'),
});
export type ImageReply = Infer<typeof ImageSchema>;

export const ImageDownloadSchema = closed({
  ...newImage,
  from: optional(
    textUpTo(4096, 'a URL, or a name in the catalogue'),
    'An HTTP or HTTPS URL, or a name in the catalogue.',
    '`name`',
  ),
  checksum: optional(
    Type.String({
      pattern: `^(${digest}|https?://\\S+)$`,
      maxLength: 4096,
      description: 'a SHA-256 or SHA-512 checksum in hexadecimal, or the URL of a list of them',
    }),
    'The checksum of the file before it is unpacked, or the URL of a list such as SHA256SUMS.',
    "the catalogue's list, or none",
  ),
  maxBytes: optional(
    Bytes,
    'Limit for the file, for what it expands to, and for its disk.',
    '256 GiB',
  ),
});
export type ImageDownloadBody = Infer<typeof ImageDownloadSchema>;

export const ImageUploadSchema = closed({
  ...newImage,
  kind: Kind,
  sizeBytes: field(Bytes, 'The size that a guest sees.'),
  source: field(
    Type.String({ maxLength: 255, description: 'a file name' }),
    'The name of its file.',
  ),
  checksum: optional(
    Type.String({ pattern: `^(${digest})$`, description: 'a SHA-256 or SHA-512 checksum' }),
    'The checksum of that file. It is only recorded, since the host never sees the file.',
  ),
});
export type ImageUploadBody = Infer<typeof ImageUploadSchema>;

export const CatalogueEntrySchema = closed({
  name: text('The name to give as `from`.'),
  title: text('The distribution and its version.'),
  user: text('The account that gets the SSH keys.'),
  url: text('Where the image is downloaded from.'),
  checksumUrl: text('The list that has its checksum.'),
});

export const Drive = field(
  Type.Enum([...cdromNames], { description: cdromNames.join(' or ') }),
  'The drive.',
);

export const InsertRequestSchema = closed({
  from: field(HostSource, 'The ISO image: `image:NAME`, or a URL, which needs the role admin.'),
});

export const InsertedSchema = closed({
  drive: Drive,
  isAttached: boolean('A running guest has the image. Otherwise the VM gets it at its next start.'),
});
export type Inserted = Infer<typeof InsertedSchema>;
