// The worker thread that converts one long definition of another product, and then ends.

import { parentPort, workerData } from 'node:worker_threads';
import { type Conversion, convertDefinition } from '../../../import/convert.ts';
import { type ErrorData, errorData } from '../../../model/errors.ts';

export type ConversionOutcome = { readonly conversion: Conversion } | { readonly error: ErrorData };

function outcomeOf(request: Parameters<typeof convertDefinition>): ConversionOutcome {
  try {
    return { conversion: convertDefinition(...request) };
  } catch (error) {
    return { error: errorData(error, 'internal') };
  }
}

parentPort?.postMessage(outcomeOf(workerData));
