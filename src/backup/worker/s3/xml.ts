// Reads the XML of an S3 server's replies.

import { DOMParser, type Element, onErrorStopParsing } from '@xmldom/xmldom';

/** Null unless it is a well-formed document with that root. */
export function parseXml(body: Buffer, root: RegExp): Element | null {
  try {
    const parser = new DOMParser({ onError: onErrorStopParsing, locator: false });
    const element = parser.parseFromString(body.toString().trim(), 'text/xml').documentElement;
    return root.test(element?.localName ?? '') ? element : null;
  } catch {
    return null;
  }
}

export function childrenOf(parent: Element | null, ...names: readonly string[]): Element[] {
  const found: Element[] = [];
  for (let node = parent?.firstChild; node; node = node.nextSibling) {
    if (names.includes(node.localName ?? '')) found.push(node as Element);
  }
  return found;
}

export function textOf(parent: Element | null, name: string): string {
  return childrenOf(parent, name)[0]?.textContent ?? '';
}
