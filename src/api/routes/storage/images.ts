// Routes of the image library, and of the ISO images in a VM's drives.

import { Type } from 'typebox';
import { closed, field, marked, VmNameOrId } from '../../../schema/common.ts';
import {
  CatalogueEntrySchema,
  Drive,
  ImageDownloadSchema,
  ImageSchema,
  ImageUploadSchema,
  InsertedSchema,
  InsertRequestSchema,
} from '../../../schema/storage/images.ts';
import { ImportBegunSchema } from '../../../schema/vm/vm-change.ts';
import type { RouteTable } from '../route.ts';

const imageParams = closed({
  image: field(marked('image', Type.String({ minLength: 1 })), 'Name or id of the image.'),
});
const driveParams = closed({ vm: field(VmNameOrId, 'Name or id of the VM.'), drive: Drive });

export const imageRoutes = {
  'GET /v1/images': {
    role: 'viewer',
    members: 'filtered',
    summary: 'List the images of the library.',
    reply: [ImageSchema],
  },
  'GET /v1/images/:image': {
    role: 'viewer',
    members: 'checked',
    summary: 'Get an image.',
    params: imageParams,
    reply: ImageSchema,
  },
  'POST /v1/images': {
    role: 'admin',
    summary: 'Have this host download an image into the library.',
    body: ImageDownloadSchema,
    taskResult: ImageSchema,
    auditAs: 'download an image',
  },
  'POST /v1/image-imports': {
    role: 'operator',
    summary: 'Add an image to the library and serve it over NBD, to be filled.',
    details:
      'The import continues like `POST /v1/imports`, with the one disk `disk0`; `created` is the image.',
    body: ImageUploadSchema,
    reply: ImportBegunSchema,
    stream: 'lines',
    auditAs: 'upload an image',
  },
  'DELETE /v1/images/:image': {
    role: 'operator',
    summary: 'Remove an image. VMs have their own copies, and are not affected.',
    params: imageParams,
  },
  'GET /v1/image-catalogue': {
    role: 'viewer',
    summary: 'List the official cloud images that can be added by name.',
    reply: [CatalogueEntrySchema],
  },
  'PUT /v1/vms/:vm/drives/:drive': {
    role: 'operator',
    members: 'checked',
    summary: 'Copy an ISO image into a CD-ROM drive, in the place of the one that it has.',
    params: driveParams,
    body: InsertRequestSchema,
    taskResult: InsertedSchema,
    auditAs: 'insert an image into a drive of a VM',
  },
  'DELETE /v1/vms/:vm/drives/:drive': {
    role: 'operator',
    members: 'checked',
    summary: "Empty a CD-ROM drive, and delete the VM's copy of the ISO image.",
    params: driveParams,
    taskResult: closed({ drive: Drive }),
    auditAs: 'empty a drive of a VM',
  },
} satisfies RouteTable;
