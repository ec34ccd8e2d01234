// The test provider as a process, for another network namespace. It prints the body for `PATCH /v1/sso` as one line, and
// ends when its standard input does.
//
// Usage: node test/support/sso/provider-process.ts ADDRESS REDIRECT_URI...

import { startProvider } from './provider.ts';

const [address, ...redirectUris] = process.argv.slice(2);
const provider = await startProvider(redirectUris, address);
process.stdout.write(`${JSON.stringify(provider.settings)}\n`);
process.stdin.resume().on('end', provider.close);
