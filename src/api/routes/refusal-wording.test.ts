import { expect, it } from 'vitest';
import { compileCheck } from '../../schema/problems.ts';
import { generalRoutes, remoteRoutes } from './table.ts';

const wrongValues = [-1e18, 1.5, '', 'My NAS!', 'x'.repeat(70_000), [], {}, true];

/** Each key of a schema, as the function that puts a value there. */
function* placesOf(schema, wrap = (value) => value) {
  yield wrap;
  for (const [key, inner] of Object.entries(schema.properties ?? {}))
    yield* placesOf(inner, (value) => wrap({ [key]: value }));
  if (schema.items) yield* placesOf(schema.items, (value) => wrap([value]));
}

it("words the refusal of each key of each request as a rule, and not as a schema's text", () => {
  const schemas = Object.values({ ...generalRoutes, ...remoteRoutes }).flatMap(({ body, query }) =>
    [body, query].filter((schema) => schema?.properties),
  );
  const rules = new Map();
  for (const schema of new Set(schemas)) {
    const check = compileCheck(schema);
    for (const place of placesOf(schema))
      for (const { path, rule } of wrongValues.flatMap((value) => check(place(value))))
        if (rule !== undefined) rules.set(rule, path.join('.'));
  }
  expect(rules.size).toBeGreaterThan(100);
  const jargon = /schema|anyOf|pattern|must |undefined|[<>]=|\b(string|integer|array|boolean)$/;
  expect([...rules].filter(([rule]) => jargon.test(rule))).toEqual([]);
});
