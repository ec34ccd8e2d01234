import { testUpgradeFrom } from '../../e2e/support/upgrade-steps.ts';

testUpgradeFrom({ commit: 'f99d5dc0', version: '0.4.0', level: 3 });
