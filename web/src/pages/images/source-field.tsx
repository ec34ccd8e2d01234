// The choice of an image: one of the library, or a file to upload.

import { imagePrefix } from '../../../../src/model/images/image.ts';
import { roundSize } from '../../../../src/model/quantities.ts';
import type { ImageReply } from '../../../../src/schema/storage/images.ts';
import { useResource } from '../../api/resource.ts';
import { type Bound, SelectField } from '../../components/fields.tsx';
import { openImage, openIso } from '../../upload/image.ts';
import { type ChosenImage, ImageField } from '../../upload/image-field.tsx';

export type Source = ImageReply | ChosenImage;

export const kindNames = { disk: 'Disk', iso: 'ISO' };

const isInLibrary = (source: Source): source is ImageReply => source !== null && 'id' in source;

export const useImages = () =>
  useResource('GET /v1/images', { when: ({ type }) => type.startsWith('image.') });

/** `request` is what a disk or a drive of a new VM says about it. */
export function contentOf(source: Source) {
  if (source === null || source instanceof Error) return null;
  const { sizeBytes } = source;
  return isInLibrary(source)
    ? { kind: source.kind, sizeBytes, upload: null, request: { from: imagePrefix + source.name } }
    : {
        kind: source.format === 'iso' ? 'iso' : 'disk',
        sizeBytes,
        upload: source,
        request: { sizeBytes },
      };
}

interface Props extends Bound<Source> {
  readonly libraryLabel: string;
  /** Of the field for a file. */
  readonly label: string;
  readonly hint: string;
  readonly onlyIso?: boolean;
}

export function SourceField({ libraryLabel, onlyIso, value, ...field }: Props) {
  const images = (useImages().data ?? []).filter(({ kind }) => !onlyIso || kind === 'iso');
  const options = images.map(({ name, kind, sizeBytes, state }) => ({
    value: name,
    label: `${name} (${kindNames[kind]}, ${roundSize(sizeBytes)})`,
    disabled: state !== 'ready' && state !== 'degraded',
  }));
  return (
    <>
      {(images.length > 0 || isInLibrary(value)) && (
        <SelectField
          label={libraryLabel}
          options={[{ value: '', label: 'None' }, ...options]}
          value={isInLibrary(value) ? value.name : ''}
          onChange={(chosen) => field.onChange(images.find(({ name }) => name === chosen) ?? null)}
        />
      )}
      {!isInLibrary(value) && (
        <ImageField {...field} open={onlyIso ? openIso : openImage} value={value} />
      )}
    </>
  );
}
