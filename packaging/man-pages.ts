// Writes a man page for each command, from the same command tree as `--help`: holdfast(1), holdfast-vm(1),
// holdfast-vm-create(1) and so on.
//
// Usage: node packaging/man-pages.ts FOLDER

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { exitStatusTable } from '../scripts/reference/catalogues.ts';
import {
  type AnyCommand,
  commandsOf,
  fullName,
  helpEpilogue,
  silentProgram,
} from '../scripts/reference/command-tree.ts';
import { version } from '../src/model/version.ts';

type Entry = readonly [term: string, meaning: string];

const files: readonly Entry[] = [
  ['/var/lib/holdfast', 'Configuration, keys and VM data of this host.'],
  ['/run/holdfast', 'The API socket, and the sockets and logs of guests.'],
  ['/usr/share/doc/holdfast/docs', 'The manual. Start with getting-started.md.'],
];

const seconds = Number(process.env.SOURCE_DATE_EPOCH ?? Date.now() / 1000);
const date = new Date(seconds * 1000).toISOString().slice(0, 10);

const pageName = (command: AnyCommand): string => fullName(command).replaceAll(' ', '-');

/** Escapes text so that roff prints it as typed, and commands can be copied from the page. */
function literal(text: string): string {
  const escapes: Record<string, string> = {
    '\\': '\\e',
    '-': '\\-',
    "'": '\\(aq',
    '`': '\\(ga',
    '~': '\\(ti',
    '^': '\\(ha',
  };
  return text.replace(/[\\'`~^-]/g, (sign) => escapes[sign] ?? sign).replace(/^\./gm, '\\&.');
}

/** Running text, with `code` in bold. */
const prose = (text: string): string => literal(text).replace(/\\\(ga(.*?)\\\(ga/gs, '\\fB$1\\fR');
const bold = (text: string): string => `\\fB${literal(text)}\\fR`;
const verbatim = (text: string): string => (text === '' ? '' : `.EX\n${literal(text)}\n.EE`);

const list = (entries: readonly Entry[]): string =>
  entries.map(([term, meaning]) => `.TP\n${bold(term)}\n${prose(meaning)}`).join('\n');

/** Help text that has indented lines keeps its layout. */
const paragraphs = (text: string): string =>
  text
    .split(/\n{2,}/)
    .filter((paragraph) => paragraph !== '')
    .map((paragraph) => (/^ /m.test(paragraph) ? verbatim(paragraph) : prose(paragraph)))
    .join('\n.PP\n');

function exitStatuses(): Entry[] {
  const rows = exitStatusTable().matchAll(/^\| (\d+) \| (.*) \|$/gm);
  return [...rows].map(([, status = '', meaning = '']) => [status, meaning]);
}

function manPage(command: AnyCommand, program: AnyCommand): string {
  const help = command.createHelp();
  const summary = (one: AnyCommand): string => one.description().replace(/\.$/, '');
  const { notes, examples } = helpEpilogue(command);
  const isProgram = command === program;
  const children = commandsOf(command).filter(({ parent }) => parent === command);
  const above = [...new Set([command.parent ?? program, program])];
  const sections: Entry[] = [
    ['NAME', `${literal(pageName(command))} \\- ${literal(summary(command))}`],
    ['SYNOPSIS', `${bold(fullName(command))} ${literal(command.usage())}`],
    ['DESCRIPTION', prose(`${summary(command)}.`)],
    [
      'COMMANDS',
      list(children.map((one) => [one.name(), `${summary(one)}. See \`${pageName(one)}\`(1).`])),
    ],
    [
      'ARGUMENTS',
      list(command.registeredArguments.map((one) => [one.name(), help.argumentDescription(one)])),
    ],
    [
      'OPTIONS',
      list(help.visibleOptions(command).map((one) => [one.flags, help.optionDescription(one)])),
    ],
    ['NOTES', paragraphs(notes)],
    ['EXIT STATUS', isProgram ? list(exitStatuses()) : ''],
    ['FILES', isProgram ? list(files) : ''],
    ['EXAMPLES', verbatim(examples)],
    ['SEE ALSO', isProgram ? '' : above.map((one) => `${bold(pageName(one))}(1)`).join(', ')],
  ];
  return [
    `.TH ${literal(pageName(command).toUpperCase())} 1 ${date} "Holdfast ${version}" "Holdfast Manual"`,
    // Without hyphenation, which would split the names of options.
    '.nr HY 0',
    '.nh',
    ...sections.filter(([, text]) => text !== '').map(([title, text]) => `.SH "${title}"\n${text}`),
    '',
  ].join('\n');
}

const folder = process.argv[2] ?? '';
mkdirSync(folder, { recursive: true });
const program = silentProgram();
for (const command of commandsOf(program)) {
  writeFileSync(join(folder, `${pageName(command)}.1`), manPage(command, program));
}
