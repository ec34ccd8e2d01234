// Serves the OpenAPI document. Its generator is loaded and run at the first request, not at the daemon's start.

import type { App } from '../app.ts';
import { routesOf } from './route-list.ts';

export function addOpenApiRoute(app: App): void {
  let text: Promise<Buffer> | undefined;
  async function generate(): Promise<Buffer> {
    const { openApiDocument } = await import('./document.ts');
    return Buffer.from(JSON.stringify(await openApiDocument(routesOf(app))));
  }
  app.get(
    '/v1/openapi.json',
    { schema: { summary: 'Get the description of this API.', returns: 'an OpenAPI 3.1 document' } },
    async (_request, reply) => {
      text ??= generate();
      return reply.type('application/json; charset=utf-8').send(await text);
    },
  );
}
