// The two fields in which a user types a new password.

import { PasswordField, useForm } from './fields.tsx';

/** `checked` returns the password, and throws if the two fields differ. */
export function useNewPassword(minLength = 0) {
  const [{ password, again }, bind] = useForm({ password: '', again: '' });
  const fields = (
    <>
      <PasswordField
        required
        label="New password"
        hint={minLength > 0 && `At least ${minLength} characters.`}
        minLength={minLength}
        {...bind('password')}
      />
      <PasswordField required label="Repeat the password" {...bind('again')} />
    </>
  );
  const checked = (): string => {
    if (password !== again) throw new Error('The two passwords differ.');
    return password;
  };
  return { fields, checked };
}
