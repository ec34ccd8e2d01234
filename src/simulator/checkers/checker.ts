// What most checkers have in common: the world that they watch, the committed records, and where violations go.

import { World } from '../world/world.ts';
import { Ledger } from './ledger.ts';
import type { Report } from './violation.ts';

export interface Watch {
  readonly world: World;
  readonly ledger: Ledger;
  readonly report: Report;
}

export abstract class Checker implements Watch {
  readonly world: World;
  readonly ledger: Ledger;
  readonly report: Report;

  constructor({ world, ledger, report }: Watch) {
    this.world = world;
    this.ledger = ledger;
    this.report = report;
  }
}

export const isLossy = ({ options: { loss } }: World): boolean => loss.storage + loss.ha > 0;
