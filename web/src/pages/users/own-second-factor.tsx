// The second factor of the user who is logged in.

import type { OwnSecondFactorReply } from '../../../../src/schema/access/sign-in.ts';
import { call } from '../../api/client.ts';
import { logIn, session } from '../../api/session.ts';
import {
  beginEnrolment,
  CodeField,
  type Enrolment,
  EnrolmentFields,
} from '../../app/second-factor.tsx';
import { Button } from '../../components/button.tsx';
import { Card } from '../../components/card.tsx';
import { Dialog, openDialog } from '../../components/dialog.tsx';
import { PasswordField, useForm } from '../../components/fields.tsx';
import { toastDone } from '../../components/outcome.tsx';

/** Without `enrolment`, it removes the factor. */
function FactorDialog({ enrolment, hasOne }: { enrolment?: Enrolment; hasOne: boolean }) {
  const [form, bind] = useForm({ password: '', code: '', newCode: '' });
  async function save(): Promise<void> {
    const { newCode, ...body } = form;
    if (enrolment === undefined) {
      toastDone(
        'Removed your second factor',
        await call('POST /v1/session/second-factor/remove', { body }),
      );
    } else {
      const enrol = { secret: enrolment.secret, code: newCode };
      await logIn({ ...body, user: session.value?.user ?? '', enrol });
    }
  }
  return (
    <Dialog
      title={enrolment ? 'Set up a second factor' : 'Remove your second factor'}
      submitLabel="Confirm"
      onSubmit={save}
    >
      {enrolment && <EnrolmentFields enrolment={enrolment} {...bind('newCode')} />}
      <PasswordField isCurrent label="Password" required {...bind('password')} />
      {hasOne && <CodeField label="Code of the present factor" {...bind('code')} />}
      <p class="muted">This ends {enrolment ? 'your other' : 'all your'} logins.</p>
    </Dialog>
  );
}

export function OwnSecondFactor({ enrolled, required, recoveryCodesLeft }: OwnSecondFactorReply) {
  const setUp = async () =>
    openDialog(
      <FactorDialog
        hasOne={enrolled}
        enrolment={await beginEnrolment(session.value?.user ?? '')}
      />,
    );
  const actions = (
    <>
      {enrolled && !required && (
        <Button onClick={() => openDialog(<FactorDialog hasOne={enrolled} />)}>Turn off</Button>
      )}
      <Button onClick={setUp}>{enrolled ? 'Replace' : 'Set up'}</Button>
    </>
  );
  return (
    <Card title="Your second factor" actions={actions}>
      <p>
        {enrolled
          ? `Your logins need a code. Recovery codes left: ${recoveryCodesLeft}.`
          : 'You have none. With one, a login also needs a code from an authenticator app.'}
      </p>
    </Card>
  );
}
