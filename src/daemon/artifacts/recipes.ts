// How each artifact is built on first use. The Makefile builds the same for a checkout, with warnings as errors; here a
// newer compiler's warning must not stop a user.

export type ArtifactName = 'guard' | 'process-guest' | 'guest';

interface ArtifactRecipe {
  readonly what: string;
  /** Where an installation that ships it has its `files`. */
  readonly shippedIn: string;
  readonly files: readonly string[];
  readonly sourceFolders: readonly string[];
  /** What `isInstalled` must find. */
  readonly needs: readonly string[];
  /** See `Recipe` in bin/cache.d.mts. */
  readonly script: string;
}

export const recipes: Readonly<Record<ArtifactName, ArtifactRecipe>> = {
  guard: {
    what: 'the guard',
    shippedIn: 'dist/qemu',
    files: ['guard'],
    sourceFolders: ['native/guard', 'native/launcher'],
    needs: ['gcc', 'stdio.h'],
    script: 'gcc -O2 -pthread -o "$out/guard" native/guard/*.c native/launcher/*.c',
  },
  'process-guest': {
    what: 'the process guest',
    shippedIn: 'dist/process-guest',
    files: ['process-guest'],
    sourceFolders: ['native/process-guest', 'guest'],
    needs: ['gcc', 'stdio.h'],
    script: 'gcc -O2 -pthread -o "$out/process-guest" native/process-guest/*.c guest/counter.c',
  },
  guest: {
    what: 'the built-in guest',
    shippedIn: 'build/guest',
    files: ['vmlinuz', 'initrd'],
    sourceFolders: ['guest'],
    needs: ['gcc', 'libc.a', 'apt-get'],
    // build.sh works beside its sources, so it runs in a copy of them.
    script: `mkdir -p "$out/scratch/guest"
cp guest/*.* "$out/scratch/guest"
WERROR= sh "$out/scratch/guest/build.sh"
mv "$out"/scratch/build/guest/* "$out"
rm -rf "$out/scratch"`,
  },
};
