// The INI dialect of ceph.conf and of keyrings: https://docs.ceph.com/en/latest/rados/configuration/ceph-conf/. Both may
// hold keys, so no message quotes a line.

export interface IniProblem {
  /** Counted from 1. */
  readonly line: number;
  readonly message: string;
}

export interface IniEntry {
  /** Such as `global` or `client.admin`. */
  readonly section: string;
  /** With underscores: Ceph does not tell them from spaces and hyphens. */
  readonly name: string;
  readonly value: string;
  readonly line: number;
}

/** Returns the entries in the order of the file. Those before any section are global. */
export function parseCephIni(text: string): { entries: IniEntry[]; problems: IniProblem[] } {
  const entries: IniEntry[] = [];
  const problems: IniProblem[] = [];
  let section = 'global';
  for (const { content, line } of logicalLines(text)) {
    if (/^([#;]|$)/.test(content)) continue;
    const header = /^\[([^\]]+)\]\s*([#;].*)?$/.exec(content)?.[1];
    const [, name, value] = /^([\w\s.-]+)=(.*)$/s.exec(content) ?? [];
    if (header !== undefined) section = header.trim();
    else if (name !== undefined && value !== undefined) {
      const normalised = name.trim().replace(/[\s_-]+/g, '_');
      entries.push({ section, name: normalised.toLowerCase(), value: unquoted(value), line });
    } else problems.push({ line, message: 'expected [SECTION] or NAME = VALUE' });
  }
  return { entries, problems };
}

/** A backslash at the end of a line joins it with the next one. */
function logicalLines(text: string): { content: string; readonly line: number }[] {
  const lines: { content: string; readonly line: number }[] = [];
  let continues = false;
  for (const [index, raw] of text.split(/\r\n?|\n/).entries()) {
    const last = lines.at(-1);
    const trimmed = raw.trim();
    const content = trimmed.replace(/\\$/, '');
    if (continues && last !== undefined) last.content += content;
    else lines.push({ content, line: index + 1 });
    continues = trimmed.endsWith('\\') && !/^[#;]/.test(trimmed);
  }
  return lines;
}

function unquoted(text: string): string {
  const quoted = /^(["'])(.*?)\1\s*([#;].*)?$/.exec(text.trim())?.[2];
  const plain = /^(?:\\.|[^#;\\])*/.exec(text)?.[0] ?? '';
  return (quoted ?? plain).replace(/\\(.)/g, '$1').trim();
}
