// The progress of an upload.

import { Progress } from '../components/progress.tsx';
import type { Uploaded } from './import.ts';

export function UploadProgress({ uploaded: { disk, fraction } }: { uploaded: Uploaded }) {
  return (
    <Progress
      label="Upload"
      fraction={fraction}
      text={`Uploading ${disk}: ${Math.floor(100 * fraction)}% of all files. Keep this page open.`}
    />
  );
}
