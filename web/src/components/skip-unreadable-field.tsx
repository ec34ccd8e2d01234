// The choice to copy a VM without its unreadable blocks.

import { type Bound, CheckField } from './fields.tsx';

export function SkipUnreadableField(bound: Bound<boolean>) {
  return (
    <CheckField
      label="Skip unreadable blocks"
      hint="Blocks that no replica can read become zeros in the copy, which lists them. Otherwise they fail the copy."
      {...bound}
    />
  );
}
