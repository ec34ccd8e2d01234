// An upload into the library, with its progress.

import { useState } from 'preact/hooks';
import { Progress } from '../../components/progress.tsx';
import type { Image } from '../../upload/image.ts';
import { importImage } from '../../upload/import.ts';

export function useUpload() {
  const [fraction, setFraction] = useState<number | null>(null);
  const upload = (
    wanted: Parameters<typeof importImage>[0],
    image: Image,
    cancelled: AbortSignal,
  ) =>
    importImage(wanted, image, (now) => setFraction(now.fraction), cancelled).finally(() =>
      setFraction(null),
    );
  const progress = fraction !== null && (
    <Progress
      label="Upload"
      fraction={fraction}
      text={`Uploading: ${Math.floor(100 * fraction)}%. Keep this page open.`}
    />
  );
  return { upload, progress };
}
