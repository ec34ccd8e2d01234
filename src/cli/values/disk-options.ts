// The settings of a disk as option values.

import { InvalidArgumentError } from '@commander-js/extra-typings';
import {
  bandwidthRange,
  isBandwidth,
  type LimitKey,
  limitKeys,
  limitName,
  maxIops,
} from '../../model/disk-limits.ts';
import { deviceLabelRule, isDeviceLabel } from '../../model/vm/device-labels/labels.ts';
import {
  type DiskSettings,
  diskBuses,
  diskSettingsOf,
  serialPattern,
} from '../../model/vm/disk-settings.ts';
import { wholeNumber } from '../shell/arguments.ts';
import { oneOf, Settings } from '../shell/settings.ts';
import { rateIn, yesOrNo } from './quantity-arguments.ts';

export function serialArgument(text: string): string {
  if (new RegExp(serialPattern).test(text)) return text;
  throw new InvalidArgumentError('Expected at most 20 letters, digits and _ . + -.');
}

export function labelArgument(text: string): string {
  if (isDeviceLabel(text)) return text;
  throw new InvalidArgumentError(`Expected ${deviceLabelRule.syntax}.`);
}

export function limitArgument(key: LimitKey, text: string): number {
  return isBandwidth(key) ? bandwidthArgument(text) : wholeNumber(1, maxIops)(text);
}

export const bandwidthArgument = rateIn(bandwidthRange);

/** The keys that every kind of `--disk` takes. */
export const diskSettingNames: readonly string[] = [
  'label',
  'bus',
  'serial',
  'backup',
  ...limitKeys.map(limitName),
];

export function diskSettingsArgument(settings: Settings): DiskSettings {
  const rates = limitKeys.flatMap((key) =>
    Object.entries(settings.field(limitName(key), (text) => limitArgument(key, text), key)),
  );
  return diskSettingsOf({
    ...settings.field('label', labelArgument, 'label'),
    ...settings.field('bus', oneOf(diskBuses), 'bus'),
    ...settings.field('serial', serialArgument, 'serial'),
    ...settings.field('backup', yesOrNo, 'backup'),
    limits: Object.fromEntries(rates),
  });
}
