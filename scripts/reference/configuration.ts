// docs/reference/configuration.md: the host's configuration file and the CLI's context file.

import { defaultSocket } from '../../src/cli/shell/context.ts';
import { ContextSchema } from '../../src/cli/shell/context-file.ts';
import { configSchema } from '../../src/daemon/config-schema.ts';
import { timingRules } from '../../src/model/limits.ts';
import { keysOf, keyTable, valueTypes } from './keys.ts';
import { block, page } from './markdown.ts';

export const exampleConfiguration = `
cluster: holdfast
name: h1
site: rack-a
dataDir: data
runDir: /run/holdfast
storage: {address: 10.0.0.1:7440}
ha: {address: 10.0.1.1:7441}
tls: {ca: ca.crt, certificate: host.crt, key: host.key, caKey: ca.key}
capacity: {cpus: 30, memory: 120GiB, disk: 400GiB}
devices:
  - {path: /mnt/nvme1, class: fast}
hypervisor:
  accelerator: kvm
  images:
    rescue: {kernel: /srv/vmlinuz, initrd: /srv/initrd, append: console=ttyS0}
log: {level: info, file: /var/log/holdfast.log}
timings: {repairDelay: 30m}
`;

const sections = {
  Capacity: 'capacity',
  Devices: 'devices',
  Hypervisor: 'hypervisor',
  Logging: 'log',
};

export function configurationPage(): string {
  const keys = keysOf(configSchema);
  const top = (path: string): string => path.replace(/\W.*/, '');
  const below = (group: string) => keyTable(keys.filter(({ path }) => top(path) === group));
  const grouped = [...Object.values(sections), 'timings'];
  return page('Configuration', 'src/daemon/config-schema.ts', [
    'Each host has one YAML file, which `cluster init` or `host join` writes as `config.yaml` in `/var/lib/holdfast` or its `--dir`. The daemon reads it when it starts. [File syntax](file-syntax.md) has the rules for encodings, values, paths and errors.',
    block('yaml', exampleConfiguration),
    Object.values(valueTypes).join('\n'),
    '## Identity, paths and networks',
    keyTable(keys.filter(({ path }) => !grouped.includes(top(path)))),
    'Change one address at a time and restart the daemon in between: the other hosts learn of the change through the other network.',
    ...Object.entries(sections).flatMap(([title, group]) => [`## ${title}`, below(group)]),
    '## Timings',
    below('timings'),
    'The daemon refuses timings that break one of these rules:',
    timingRules.map(({ text }) => `- ${text.replace(/\b[a-z]+[A-Z]\w+/g, '`$&`')}.`).join('\n'),
    '## Context file',
    'A context file tells the CLI which hosts to talk to. `cluster init` and `host join` write one as `context.yaml`. Relative paths start at the directory of the file.',
    block('yaml', `sockets: [${defaultSocket}]`),
    keyTable(keysOf(ContextSchema)),
    'The [CLI reference](cli.md#finding-a-host) says where commands look for it.',
  ]);
}
