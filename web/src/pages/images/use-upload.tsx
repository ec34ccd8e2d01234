// An upload into the library, which ends when its dialog is closed.

import { useEffect, useMemo, useState } from 'preact/hooks';
import { Progress } from '../../components/progress.tsx';
import { toast } from '../../components/toast.tsx';
import type { Image } from '../../upload/image.ts';
import { importImage } from '../../upload/import.ts';

export function useUpload() {
  const [fraction, setFraction] = useState<number | null>(null);
  const closed = useMemo(() => new AbortController(), []);
  useEffect(() => () => closed.abort(), [closed]);

  /** False if it was cancelled. */
  async function upload(wanted: Parameters<typeof importImage>[0], image: Image): Promise<boolean> {
    try {
      await importImage(wanted, image, (now) => setFraction(now.fraction), closed.signal);
      return true;
    } catch (error) {
      if (!closed.signal.aborted) throw error;
      toast('The upload was cancelled.', 'info');
      return false;
    } finally {
      setFraction(null);
    }
  }
  const progress = fraction !== null && (
    <Progress
      label="Upload"
      fraction={fraction}
      text={`Uploading: ${Math.floor(100 * fraction)}%. Keep this page open.`}
    />
  );
  return { upload, progress };
}
