// A field for a file that is examined in the browser as soon as it is chosen.

import { useRef } from 'preact/hooks';
import { roundSize } from '../../../src/model/quantities.ts';
import { asApiError } from '../api/client.ts';
import { type Bound, FileField } from '../components/fields.tsx';
import { Alert, Sentence } from '../components/states.tsx';
import type { Image } from './image.ts';

/** An error if the file cannot be used; null without a file. */
export type ChosenImage = Image | Error | null;

export const usable = (chosen: ChosenImage | undefined): Image | null =>
  chosen instanceof Error ? null : (chosen ?? null);

interface Props extends Bound<ChosenImage> {
  readonly label: string;
  /** Shown until there is an image. */
  readonly hint: string;
  readonly open: (file: File) => Promise<Image>;
}

export function ImageField({ label, hint, open, value, onChange }: Props) {
  const image = usable(value);
  const latest = useRef<File | undefined>(undefined);
  async function choose(file: File | undefined): Promise<void> {
    latest.current = file;
    const chosen = file === undefined ? null : await open(file).catch(asApiError);
    if (latest.current === file) onChange(chosen);
  }
  return (
    <>
      <FileField
        label={label}
        hint={image ? `${image.format}, ${roundSize(image.sizeBytes)}` : hint}
        onChoose={choose}
      />
      {value instanceof Error && (
        <Alert>
          <Sentence text={value.message} />
        </Alert>
      )}
    </>
  );
}
