// Linked clones of RBD images. They have format 2, whose parent snapshot needs no protection and can be removed at any time.

import { metadataPrefix } from '../../../model/storage/image-metadata.ts';
import type { Connection } from './connection.ts';
import { must } from './errors.ts';
import { pinOptions, setMetadata } from './header.ts';
import { assertName, features, metadataOf, newFeatures, withImage } from './images.ts';
import { type Handle, libraries } from './library.ts';

/** RBD_IMAGE_OPTION_* */
const option = { format: 0, features: 1, cloneFormat: 12 };

export async function cloneImage(
  connection: Connection,
  parent: string,
  snapshot: string,
  name: string,
): Promise<void> {
  assertName(name);
  const { rbd } = libraries();
  const { io } = connection;
  const made: [Handle | null] = [null];
  rbd.newOptions(made);
  const [options] = made;
  rbd.setOption(options, option.format, 2);
  // `ImageIo.flatten` says why. Without the feature, `rbd flatten` is harmless too.
  rbd.setOption(options, option.features, newFeatures & ~features.deepFlatten);
  rbd.setOption(options, option.cloneFormat, 2);
  const result = await rbd.clone(io, parent, snapshot, io, name, options);
  rbd.freeOptions(options);
  must(result, `clone ${parent}@${snapshot} as image ${name}`);
  const inherited = await withImage(connection, name, 'read', (image) =>
    metadataOf(image, metadataPrefix),
  );
  // A claim counts if the key that names its image is missing, so those keys go last.
  const namesImage = (key: string): number => Number(key.startsWith(`${metadataPrefix}image.`));
  const keys = Object.keys(inherited).sort((a, b) => namesImage(a) - namesImage(b));
  await setMetadata(connection, name, Object.fromEntries(keys.map((key) => [key, null])));
  await pinOptions(connection, name);
}
