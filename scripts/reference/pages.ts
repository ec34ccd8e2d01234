// The generated pages of docs/reference. test/machine/cli/reference.test.ts fails if the files differ from them.

import { answerFilePage } from './answer-file.ts';
import { apiPages } from './api.ts';
import { errorsPage, eventsPage } from './catalogues.ts';
import { cliPage } from './cli.ts';
import { configurationPage } from './configuration.ts';
import { featureLevelsPage } from './feature-levels.ts';
import { networkFilePage } from './network-file.ts';
import { operationsPage } from './operations.ts';
import { qemuPage } from './qemu.ts';
import { secondFailuresPage } from './second-failures.ts';
import { sizesPage } from './sizes.ts';
import { terraformPage } from './terraform.ts';
import { timingsPage } from './timings.ts';
import { vmFilePage } from './vm-file.ts';
import { vmSettingsPage } from './vm-settings.ts';

export const referencePages: Readonly<Record<string, () => string>> = {
  'cli.md': cliPage,
  'configuration.md': configurationPage,
  'vm-file.md': vmFilePage,
  'network-file.md': networkFilePage,
  'answer-file.md': answerFilePage,
  'vm-settings.md': vmSettingsPage,
  ...apiPages,
  'terraform.md': terraformPage,
  'events.md': eventsPage,
  'errors.md': errorsPage,
  'operations.md': operationsPage,
  'qemu.md': qemuPage,
  'second-failures.md': secondFailuresPage,
  'sizes.md': sizesPage,
  'timings.md': timingsPage,
  'feature-levels.md': featureLevelsPage,
};
