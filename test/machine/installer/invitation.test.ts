import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:tls';
import { expect, it, onTestFinished, vi } from 'vitest';
import { createJoinCode, fetchToken, openInvitation } from '../../../src/daemon/join/invitation.ts';
import { invitationPort } from '../../../src/model/join-code.ts';
import { createAddressCertificate, createAuthority } from '../../../src/platform/net/pki.ts';

const newAddress = (): string => `127.${randomInt(1, 255)}.${randomInt(256)}.1`;

async function invitation(create = async (): Promise<string> => 'a token') {
  const [address, code] = [newAddress(), createJoinCode()];
  const options = {
    addresses: [address],
    code,
    createToken: vi.fn<typeof create>(create),
    onFailure: vi.fn<(error: unknown) => void>(),
  };
  const close = await openInvitation(options);
  onTestFinished(close);
  return { ...options, address, close };
}

it('gives a token for its code until it is closed', async () => {
  const { address, code, close } = await invitation();
  expect(await fetchToken(address, code)).toBe('a token');
  close();
  await expect(fetchToken(address, code)).rejects.toThrow(`No invitation is open at ${address}`);
});

it('gives no token for another code', async () => {
  const { address, createToken } = await invitation();
  await expect(fetchToken(address, createJoinCode())).rejects.toMatchObject({
    code: 'unauthorized',
  });
  expect(createToken).not.toHaveBeenCalled();
});

it('takes no token from a server that has a certificate instead of the code', async () => {
  const address = newAddress();
  const { certificate, key } = await createAddressCertificate(await createAuthority('x'), address);
  const served = vi.fn<() => void>();
  const server = createServer({ cert: certificate, key }, served);
  onTestFinished(() => void server.close());
  await once(server.listen(invitationPort, address), 'listening');
  await expect(fetchToken(address, createJoinCode())).rejects.toMatchObject({
    code: 'unreachable',
  });
  expect(served).not.toHaveBeenCalled();
});

it('tells both sides if the daemon makes no token', async () => {
  const failure = new Error('the daemon is down');
  const { address, code, onFailure } = await invitation(() => Promise.reject(failure));
  await expect(fetchToken(address, code)).rejects.toThrow('could not create a join token');
  expect(onFailure).toHaveBeenCalledWith(failure);
});

it('refuses a second invitation on a host', async () => {
  const first = await invitation();
  await expect(openInvitation(first)).rejects.toThrow(`${first.address}:7442 is in use`);
  expect(await fetchToken(first.address, first.code)).toBe('a token');
});
