// Reads the pages of docs/, and renders their Markdown as GitHub does, with the same anchors.

import { readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import MarkdownIt, { type Token } from 'markdown-it';
import anchor from 'markdown-it-anchor';
import { isExternal } from './links.ts';

export const docsFolder = join(import.meta.dirname, '../docs');
export const contentsPath = 'README.md';
/** For contributors, who have the repository. The site leaves it out. */
export const internalsFolder = 'docs/internals/';

/** A heading and the text up to the next one. */
export interface Section {
  readonly id: string;
  readonly level: number;
  readonly heading: string;
  readonly tokens: Token[];
}

export interface Page {
  /** In docs/. */
  readonly path: string;
  readonly title: string;
  readonly html: string;
  readonly sections: readonly Section[];
  readonly hasDiagram: boolean;
}

const slugify = (heading: string): string =>
  heading
    .toLowerCase()
    .replace(/[^\p{L}\p{N} _-]/gu, '')
    .replaceAll(' ', '-');

const markdown = new MarkdownIt().use(anchor, {
  slugify,
  tabIndex: false,
  permalink: anchor.permalink.headerLink(),
});
export const { escapeHtml } = markdown.utils;

// A wide table scrolls by itself, also with the keyboard.
markdown.renderer.rules['table_open'] = () => '<div class="table" tabindex="0"><table>\n';
markdown.renderer.rules['table_close'] = () => '</table></div>\n';
markdown.renderer.rules['fence'] = markdown.renderer.rules['code_block'] = (tokens, at) => {
  const { info, content } = tokens[at] as Token;
  const code = escapeHtml(content);
  return `<pre tabindex="0"${info === 'mermaid' ? ` class="mermaid">${code}` : `><code>${code}</code>`}</pre>\n`;
};

/** Turns a path in docs/, which may have an anchor, into one in the site. */
export const urlOf = (path: string): string =>
  path.replace(/(?<=^|\/)README\.md(?=#|$)/, 'index.md').replace(/\.md(?=#|$)/, '.html');

/** Null unless the token opens a link within the repository. */
export function relativeLinkOf(token: Token): string | null {
  const href = token.attrGet('href');
  return typeof href === 'string' && !isExternal(href) ? href : null;
}

/** The site does not have the repository's other files, so a link to one of them becomes its text. */
function rewriteLinks(path: string, inline: readonly Token[]): void {
  for (const [at, token] of inline.entries()) {
    const href = relativeLinkOf(token);
    if (href === null) continue;
    const target = posix.join('docs', posix.dirname(path), href);
    if (target.startsWith('docs/') && !target.startsWith(internalsFolder)) {
      token.attrSet('href', urlOf(href));
      continue;
    }
    const end = inline.slice(at).find(({ type }) => type === 'link_close') as Token;
    token.tag = end.tag = 'span';
    token.attrs = [['title', `${target} in the source of Holdfast`]];
  }
}

/** The words, without markup and diagrams. */
export function textOf(tokens: readonly Token[]): string {
  const words = ({ type, info, content, children }: Token): string => {
    if (children) return `${textOf(children)} `;
    if (type === 'softbreak') return ' ';
    return info === 'mermaid' ? '' : content;
  };
  return tokens.map(words).join('').replace(/\s+/g, ' ').trim();
}

function sectionsOf(tokens: readonly Token[]): Section[] {
  const starts = tokens.flatMap(({ type }, at) => (type === 'heading_open' ? at : []));
  return starts.map((start, at) => {
    const [open, heading, , ...rest] = tokens.slice(start, starts[at + 1]) as [
      Token,
      Token,
      ...Token[],
    ];
    return {
      id: String(open.attrGet('id')),
      level: open.markup.length,
      heading: textOf([heading]),
      tokens: rest,
    };
  });
}

function read(path: string): Page {
  const text = readFileSync(join(docsFolder, path), 'utf8').replace(/^<!--.*-->$/gm, '');
  const tokens = markdown.parse(text, {});
  for (const { children } of tokens) rewriteLinks(path, children ?? []);
  const sections = sectionsOf(tokens);
  if (sections[0]?.level !== 1) throw new Error(`docs/${path} does not begin with a title`);
  const html = markdown.renderer.render(tokens, markdown.options, {});
  return {
    path,
    title: sections[0].heading,
    html,
    sections,
    hasDiagram: tokens.some(({ info }) => info === 'mermaid'),
  };
}

const pages = new Map<string, Page>();

export function pageAt(path: string): Page {
  const page = pages.get(path) ?? read(path);
  pages.set(path, page);
  return page;
}
