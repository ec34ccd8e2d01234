// Turns what a fence agent has printed into a sentence that says what to check. The same fault always has the same words.

import type { FenceAgent } from '../model/ha/fence-agent.ts';
import { printable } from '../model/text/printable.ts';

const maxComplaintLength = 300;

/** `fence_redfish` ignores the status of a reply. It then misses a key in the body, or exits without a word. */
const refusal = /^(KeyError|Unable to get PowerState|Command failed)/;
const refusesLogin = 'refuses the login, so check the user name and the password';

/** Each continues the controller's address. The first that matches counts. */
const redfishComplaints: readonly (readonly [said: RegExp, text: string])[] = [
  [/Connection refused/, 'does not answer: it refuses the connection'],
  [/not known|name resolution|No address associated/, 'does not answer: its name is not known'],
  [/mismatch|doesn't match/, 'has a certificate for another name or address'],
  [/certificate has expired/, 'has a certificate that has expired'],
  [/CERTIFICATE_VERIFY_FAILED/, 'has a certificate that this host does not trust'],
  [/SSLError/, 'does not speak TLS with this host, so check the option ipport'],
  [/Max retries exceeded|Connection (aborted|broken)|did not finish/, 'does not answer'],
  [/Expecting value/, 'gives no Redfish reply, so check the address and the login'],
  [
    /^KeyError: '(Actions|#ComputerSystem|target)/,
    'offers this account no way to switch the power',
  ],
  [refusal, refusesLogin],
];

const ipmiComplaints: typeof redfishComplaints = [
  [/Connection timed out|did not finish/, 'does not answer'],
  [/Unable to obtain correct plug status/, `does not answer, or ${refusesLogin}`],
];

export const lacksPowerState = (said: string): boolean => said.includes('Unable to get PowerState');

export function complaintOf(
  { agent, address, password, options }: FenceAgent,
  said: string,
): string {
  // Without the log's dates and Python's addresses.
  const last =
    said
      .split('; ')
      .map((line) =>
        line.replace(/^[\d-]+ [\d:,]+ \w+: (Failed: )?|<[\w.]+ object at \w+>[:,] /g, ''),
      )
      .findLast((line) => line.trim() !== '' && !line.startsWith("Please use '-h'")) ?? '';
  if (last.includes('waiting to power OFF'))
    return `${address} has left the power on, so check that the account may switch it`;
  const known = agent === 'fence_redfish' ? redfishComplaints : ipmiComplaints;
  const text = known.find(([pattern]) => pattern.test(last))?.[1];
  if ('redfish_uri' in options && refusal.test(last))
    return `${address} refuses, so check the option redfish_uri, the user name and the password`;
  if (text !== undefined) return `${address} ${text}`;
  // A password with the separator of lines in it is spread over several.
  const parts = password.split('; ').filter((part) => part !== '');
  const shown = parts.reduce((line, part) => line.replaceAll(part, '[password]'), last);
  return `${agent} failed: ${printable(shown).slice(0, maxComplaintLength)}`;
}
