// A tree of HTML and SVG elements. A string in it is always text, so what a firmware calls itself cannot become markup.

import { printable } from '../model/text/printable.ts';

type Attributes = Readonly<Record<string, string | number>>;

export type Markup =
  | string
  | { readonly tag: string; readonly attributes: Attributes; readonly children: readonly Markup[] };

export function element(
  tag: string,
  attributes: Attributes,
  ...content: (Markup | readonly Markup[])[]
): Markup {
  const children = ([] as Markup[]).concat(...content);
  return {
    tag,
    attributes,
    children: children.map((it) => (typeof it === 'string' ? printable(it) : it)),
  };
}

const escaped = (text: string): string => text.replace(/[&<>"]/g, (it) => `&#${it.charCodeAt(0)};`);

export function htmlOf(markup: Markup): string {
  if (typeof markup === 'string') return escaped(markup);
  const { tag, attributes, children } = markup;
  const pairs = Object.entries(attributes).map(
    ([key, value]) => ` ${key}="${escaped(`${value}`)}"`,
  );
  return `<${tag}${pairs.join('')}>${children.map(htmlOf).join('')}</${tag}>`;
}
