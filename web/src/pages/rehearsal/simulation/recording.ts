// A finished simulation as the page plays it, and the messages between the page and its worker.

import type { RehearsedCase } from '../../../../../src/model/ha/rehearsal.ts';
import type { ScenarioResult } from '../../../../../src/scenario/scenario.ts';
import type { RehearsalRequest } from '../../../../../src/simulator/rehearsal/rehearse.ts';
import type { Scene } from '../../../picture/scene.ts';

export interface Frame {
  readonly atMs: number;
  readonly scene: Scene;
}

export interface LogLine {
  readonly atMs: number;
  /** A host and its module, or `world` for what the scenario does. */
  readonly source: string;
  readonly text: string;
}

export interface Recording {
  readonly result: ScenarioResult;
  /** One for each change, in order; the first is at 0. */
  readonly frames: readonly Frame[];
  readonly log: readonly LogLine[];
  readonly steps: readonly { readonly atMs: number; readonly text: string }[];
}

export interface PlayableCase {
  readonly result: RehearsedCase;
  /** The case as a scenario file. */
  readonly text: string;
}

/** The text of a scenario file to record, or a case to rehearse. */
export type WorkerRequest = string | RehearsalRequest;

export type WorkerReply =
  | ({ readonly kind: 'rehearsed' } & PlayableCase)
  | { readonly kind: 'progress'; readonly share: number; readonly scene: Scene }
  | { readonly kind: 'done'; readonly recording: Recording }
  | { readonly kind: 'failed'; readonly message: string };
