// The query parameters that ask for one page of a list.

import { Type } from 'typebox';
import { optional } from './common.ts';

export const pageQuery = {
  limit: optional(
    Type.String({
      pattern: '^([1-9]\\d{0,2}|1000)$',
      description: 'a whole number from 1 to 1000',
    }),
    'The most items on the page.',
    'all',
  ),
  cursor: optional(
    Type.String({ pattern: '^[\\w-]+$', maxLength: 1024, description: 'a cursor' }),
    'The cursor from the previous page, from any host. Keep the other parameters.',
  ),
};
