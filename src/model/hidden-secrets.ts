// The secrets of a VM's definition, as an exported VM file has them: `(hidden)` stands for the value that the VM has.

import { publicCheck } from './recorded-values.ts';

const hidden = '(hidden)';

interface WithSecrets {
  readonly checks?: readonly string[];
  readonly cloudInit?: object;
}

const isHiddenCheck = (check: string): boolean =>
  check.endsWith(hidden) && publicCheck(check) === check;

/** Every text among a file's cloud-init settings, such as the user data, counts as a secret. */
export function hideSecrets<Vm extends WithSecrets>(vm: Vm): Vm {
  const { checks, cloudInit } = vm;
  const texts = Object.entries(cloudInit ?? {}).filter(([, value]) => typeof value === 'string');
  const seed = { ...cloudInit, ...Object.fromEntries(texts.map(([key]) => [key, hidden])) };
  return {
    ...vm,
    ...(checks && { checks: checks.map(publicCheck) }),
    ...(cloudInit && { cloudInit: seed }),
  };
}

export function hasHiddenSecrets({ checks = [], cloudInit }: WithSecrets): boolean {
  return checks.some(isHiddenCheck) || Object.values(cloudInit ?? {}).includes(hidden);
}

/** Replaces what is hidden by the values of the `present` VM. What that does not have is left out, and listed in `missing`.
 * Of checks that look alike, those that the file spells out are not meant, and the others are taken in their order. */
export function withSecretsOf<Vm extends WithSecrets>(vm: Vm, present: WithSecrets = {}) {
  const missing: string[] = [];
  const unused = (present.checks ?? []).filter((check) => !vm.checks?.includes(check));
  const checks = vm.checks?.flatMap((check) => {
    if (!isHiddenCheck(check)) return check;
    const at = unused.findIndex((one) => publicCheck(one) === check);
    if (at < 0) missing.push(`the check ${check}`);
    return at < 0 ? [] : unused.splice(at, 1);
  });
  const seed: Record<string, unknown> = { ...vm.cloudInit };
  for (const key of Object.keys(seed).filter((one) => seed[one] === hidden)) {
    const value: unknown = Reflect.get(present.cloudInit ?? {}, key);
    if (value !== undefined) seed[key] = value;
    else {
      delete seed[key];
      missing.push(`cloudInit.${key}`);
    }
  }
  const filled: Vm = { ...vm, ...(checks && { checks }), ...(vm.cloudInit && { cloudInit: seed }) };
  return { vm: filled, missing };
}
