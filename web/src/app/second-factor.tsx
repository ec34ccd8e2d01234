// The parts of a second factor that the login page and the account's dialogs share.

import type { TotpSecretReply } from '../../../src/schema/access/sign-in.ts';
import { call } from '../api/client.ts';
import { recoveryCodes } from '../api/session.ts';
import { Dialog } from '../components/dialog.tsx';
import { type Bound, TextField } from '../components/fields.tsx';

export type Enrolment = TotpSecretReply & { readonly image: string };

export async function beginEnrolment(user: string): Promise<Enrolment> {
  const body = { account: `${user}@${location.hostname}` };
  const reply = await call('POST /v1/second-factor/secrets', { body });
  const svg = (await import('uqr')).renderSVG(reply.uri, { border: 4 });
  return { ...reply, image: `data:image/svg+xml,${encodeURIComponent(svg)}` };
}

export function CodeField(props: Bound<string> & { label: string }) {
  return (
    <TextField
      hint="From your authenticator app, or a recovery code."
      autocomplete="one-time-code"
      required
      {...props}
    />
  );
}

export function EnrolmentFields({ enrolment, ...code }: Bound<string> & { enrolment: Enrolment }) {
  return (
    <>
      <p>Scan this with an authenticator app, or type the key into it.</p>
      <img
        src={enrolment.image}
        alt="QR code of the key"
        width={212}
        height={212}
        style={{ margin: '0 auto' }}
      />
      <code style={{ textAlign: 'center' }}>{enrolment.secret.replace(/.{4}(?!$)/g, '$& ')}</code>
      <TextField label="Code that the app shows" autocomplete="one-time-code" required {...code} />
    </>
  );
}

export function RecoveryCodes() {
  if (recoveryCodes.value === null) return null;
  const close = (): void => {
    recoveryCodes.value = null;
  };
  return (
    <Dialog title="Save your recovery codes" onClose={close}>
      <p>If you lose the app, each of these replaces a code once. They are not shown again.</p>
      <pre>{recoveryCodes.value.join('\n')}</pre>
    </Dialog>
  );
}
