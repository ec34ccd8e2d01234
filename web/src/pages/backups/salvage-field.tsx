// The consent to zeros in the place of what a backup cannot supply.

import { type Bound, CheckField } from '../../components/fields.tsx';

export function SalvageField(props: Bound<boolean>) {
  return (
    <CheckField
      label="Salvage"
      hint="What the backup cannot supply becomes zeros, and is listed."
      {...props}
    />
  );
}
