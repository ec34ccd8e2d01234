// Parses XML into a plain tree without namespace prefixes, on which the products do not agree. A document type
// declaration is refused, so no entity is ever defined or fetched.

import { DOMParser, type Element } from '@xmldom/xmldom';
import { assertAtMost, invalid } from './foreign-vm.ts';

const mostOf = [
  ['<', 20_000, 'tags'],
  ['=', 20_000, 'attributes'],
  ['xmlns', 500, 'namespace declarations'],
] as const;
const maxDepth = 64;

export class XmlNode {
  readonly name: string;
  readonly children: readonly XmlNode[];
  /** Without the space around it. */
  readonly text: string;
  readonly #attributes: ReadonlyMap<string, string>;

  constructor(element: Element, depth = 0) {
    if (depth > maxDepth) throw invalid(`The XML is nested more than ${maxDepth} levels deep`);
    const nodes = [...element.childNodes];
    const texts = nodes.filter((node) =>
      [node.TEXT_NODE, node.CDATA_SECTION_NODE].includes(node.nodeType as 3),
    );
    this.text = texts
      .map((node) => node.nodeValue)
      .join('')
      .trim();
    this.children = nodes
      .filter((node): node is Element => node.nodeType === node.ELEMENT_NODE)
      .map((child) => new XmlNode(child, depth + 1));
    const attributes = [...element.attributes].filter(({ prefix }) => prefix !== 'xmlns');
    // One with a prefix wins: OVF has `ovf:id` beside `vmw:id`, and the standard's comes first.
    this.#attributes = new Map(
      attributes
        .sort((a, b) => Number(a.prefix === 'ovf') - Number(b.prefix === 'ovf'))
        .map((one) => [one.localName ?? one.name, one.value]),
    );
    const name = element.localName ?? element.tagName;
    // OVF 0.9 and oVirt write <DiskSection> as <Section xsi:type="ovf:DiskSection_Type">.
    const type = ['Section', 'Content'].includes(name) ? this.attribute('type') : undefined;
    this.name = type?.replace(/^[^:]*:|_Type$/g, '') ?? name;
  }

  attribute(name: string): string | undefined {
    return this.#attributes.get(name);
  }

  /** The elements at a path such as `devices/disk`. */
  all(path: string): XmlNode[] {
    return path
      .split('/')
      .reduce<XmlNode[]>(
        (nodes, step) =>
          nodes.flatMap(({ children }) => children.filter(({ name }) => name === step)),
        [this],
      );
  }

  one(path: string): XmlNode | undefined {
    return this.all(path)[0];
  }

  /** The text of `a/b`, or the attribute of `a/b@c`; undefined if it is absent or empty. */
  value(path: string): string | undefined {
    const [elements = '', attribute] = path.split('@');
    const node = elements === '' ? this : this.one(elements);
    return (attribute === undefined ? node?.text : node?.attribute(attribute)) || undefined;
  }
}

/** Also reads documents that follow each other, as `virt-install --print-xml` or a loop of `virsh dumpxml` prints them. */
export function parseXmlDocuments(text: string): readonly XmlNode[] {
  try {
    return [parseXml(text)];
  } catch (error) {
    // oxlint-disable-next-line holdfast/no-message-matching -- the parser's message
    if (!/Only one element|xml declaration/i.test((error as Error).message)) throw error;
    return parseXml(`<documents>${text.replace(/<\?xml\s[^<>]*>/g, '')}</documents>`).children;
  }
}

export function parseXml(text: string): XmlNode {
  if (/<!(DOCTYPE|ENTITY)/i.test(text)) {
    const hint = 'Remove it. Neither libvirt nor OVF uses one.';
    throw invalid(
      'The XML has a document type declaration, which can define external entities',
      hint,
    );
  }
  for (const [mark, most, what] of mostOf)
    assertAtMost(text.split(mark, most + 2).length - 1, most, what);
  let problem = '';
  const parser = new DOMParser({
    onError(_level, message, context?: { locator?: { lineNumber?: number } }) {
      // oxlint-disable-next-line holdfast/no-message-matching -- the parser's message
      if (message.startsWith('Unicode replacement character')) return;
      const line = context?.locator?.lineNumber;
      problem ||= `${line ? ` near line ${line}` : ''}: ${message.split('\n')[0]}`;
      throw new Error(message);
    },
  });
  let root: Element | null = null;
  try {
    // An empty line before the declaration is common in text that was pasted.
    root = parser.parseFromString(
      text.replace(/^(\s+)(<\?xml[^>]*>)/, '$2$1'),
      'text/xml',
    ).documentElement;
  } catch {
    // `problem` has the cause.
  }
  if (root === null) throw invalid(`The XML is not well-formed${problem}`);
  return new XmlNode(root);
}
