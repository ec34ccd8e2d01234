// The choice of an OVF's manifest. A browser cannot look for it beside the descriptor, so the user must say if there is none.

import { useState } from 'preact/hooks';
import { Card } from '../../components/card.tsx';
import { CheckField, FileField } from '../../components/fields.tsx';
import { assertManifest } from './manifest.ts';

export function useManifest(descriptor: File, format: string) {
  const [manifest, setManifest] = useState<File | undefined>(undefined);
  const [hasNone, setHasNone] = useState(false);
  const isAsked = format === 'ovf';
  return {
    obstacle:
      isAsked && manifest === undefined && !hasNone
        ? 'Choose the manifest, or say that the package has none.'
        : undefined,
    async check(files: readonly [string, File][], signal: AbortSignal): Promise<void> {
      if (manifest === undefined) return;
      await assertManifest(manifest, new Map([[descriptor.name, descriptor], ...files]), signal);
    },
    card: isAsked && (
      <Card stacked title="Manifest">
        <FileField
          label="Manifest (.mf)"
          hint="The descriptor, and each file that has its name from the package, are checked before the upload."
          onChoose={async (file) => setManifest(file)}
        />
        {manifest === undefined && (
          <CheckField label="The package has no manifest" value={hasNone} onChange={setHasNone} />
        )}
      </Card>
    ),
  };
}
