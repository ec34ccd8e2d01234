// The fields for the I/O limits of a disk or a storage policy.

import type { LimitKey } from '../../../../../src/model/disk-limits.ts';
import { type Bound, NumberField } from '../../../components/fields.tsx';
import { isIops, limitKeys, limitLabels } from './disk-values.ts';

export function LimitFields({ bind }: { bind: (key: LimitKey) => Bound<string> }) {
  return (
    <div class="grid fields">
      {limitKeys.map((key) => (
        <NumberField
          key={key}
          label={limitLabels[key]}
          placeholder="No limit"
          {...(isIops(key) ? { min: 1 } : { min: 0.25, step: 'any' })}
          {...bind(key)}
        />
      ))}
    </div>
  );
}
