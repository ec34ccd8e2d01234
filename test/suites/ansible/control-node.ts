// The machine of a user who runs Ansible: a copy of examples/ansible, a home with a new SSH key, and a network
// namespace. Nothing of this machine's own configuration or credentials is used.

import { cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Ran } from '../../e2e/support/real-cluster.ts';
import { execute, here } from '../package/support/machine.ts';

const root = join(import.meta.dirname, '../../..');

export class ControlNode {
  readonly example: string;
  readonly publicKeyFile: string;
  readonly #home: string;
  readonly #enter: readonly string[];

  /** `enter`: what to put before a command so that it runs in the namespace. The caller removes `folder`. */
  constructor(folder: string, enter: readonly string[]) {
    this.#home = join(folder, 'home');
    this.#enter = enter;
    this.example = join(this.#home, 'ansible');
    this.publicKeyFile = join(this.#home, '.ssh/id_ed25519.pub');
  }

  async setUp(): Promise<void> {
    const home = this.#home;
    for (const name of ['.ssh', 'bin']) mkdirSync(join(home, name), { recursive: true });
    cpSync(join(root, 'examples/ansible'), this.example, { recursive: true });
    symlinkSync(join(root, 'bin/holdfast'), join(home, 'bin/holdfast'));
    symlinkSync(process.execPath, join(home, 'bin/node'));
    await here.sh(`ssh-keygen -q -t ed25519 -N '' -f ${home}/.ssh/id_ed25519`);
    this.write(
      '../.ssh/config',
      `IdentityFile ${home}/.ssh/id_ed25519
      IdentitiesOnly yes
      IdentityAgent none
      GlobalKnownHostsFile /dev/null
      UserKnownHostsFile ${home}/.ssh/known_hosts\n`,
    );
  }

  write(name: string, text: string): void {
    writeFileSync(join(this.example, name), text);
  }

  /** Runs a shell script in the example's folder. `out` has its errors too. */
  run(script: string): Promise<Ran> {
    const environment = [
      `HOME=${this.#home}`,
      `PATH=${this.#home}/bin:/usr/bin`,
      'LANG=C.UTF-8',
      // Without shared connections, whose processes would outlive the test.
      `ANSIBLE_SSH_ARGS=-F ${this.#home}/.ssh/config`,
      'ANSIBLE_PIPELINING=1',
      'ANSIBLE_PYTHON_INTERPRETER=/usr/bin/python3',
      'ANSIBLE_TIMEOUT=120',
    ];
    const [program = '', ...args] = [...this.#enter, 'env', '-i', ...environment];
    return execute(program, ...args, 'sh', '-ec', `exec 2>&1; cd ${this.example}\n${script}`);
  }

  /** Resolves with the output; rejects if the script ends otherwise than `status` says. */
  async sh(script: string, status: 'succeeds' | 'fails' = 'succeeds'): Promise<string> {
    const ran = await this.run(script);
    if ((ran.status === 0) === (status === 'succeeds')) return ran.out;
    throw new Error(
      `${script}\nended with status ${ran.status}:\n${ran.out.slice(-8000)}${ran.err}`,
    );
  }
}

/** The number of changed tasks by host, from the recap of a playbook. */
export function changesIn(output: string): Record<string, number> {
  const lines = [...output.matchAll(/^(\S+) +: ok=\d+ +changed=(\d+)/gm)];
  return Object.fromEntries(lines.map(([, host, changed]) => [host, Number(changed)]));
}
