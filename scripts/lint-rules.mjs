// The project's own lint rules, as a plugin of oxlint. `.oxlintrc.json` says where they apply.
//
// `no-message-matching`: code must not search, compare or edit the words of a message, or nobody can reword it safely.
// A plugin sees no types, so the rule recognises a message by its name, and follows constants back to their values.

/** @typedef {Record<string, any>} Node A node of ESTree. oxlint exports no type for it. */

/** These always hold a sentence. */
const messageName = /^(message|hint|todo|fix|summary|reason|why|problem|refusal|obstacle|error)$/;
/** These hold a sentence or some input, so only a pattern of several words shows a message. */
const textName = /^(text|detail|note|warning|failure)$/;
const searches = new Set([
  ...['includes', 'startsWith', 'endsWith', 'indexOf', 'lastIndexOf', 'search'],
  ...['match', 'matchAll', 'replace', 'replaceAll', 'split'],
]);

/** The words in a string, a template or a regular expression. Null if they are not in the source.
 * @param {Node} node
 * @returns {string | null} */
function wordsOf(node) {
  if (node.type === 'TemplateLiteral')
    return node.quasis.map((/** @type {Node} */ part) => part.value.raw).join('xx');
  if (node.type !== 'Literal') return null;
  // Escapes, classes and the names of groups are no words.
  return (
    node.regex?.pattern.replace(/\\.(\{\w+\})?|\[[^\]]*\]|\?<\w+>/g, '.') ?? String(node.value)
  );
}

/** @param {string | null} words */
const isPhrase = (words) => /[a-z]{2} (?![*?])| [a-z]{2}/.test(words ?? '');

/** @param {Node} context */
function create(context) {
  /** The value of a constant, or else the node itself.
   * @param {Node} node
   * @returns {Node} */
  function valueOf(node) {
    if (node.type !== 'Identifier') return node;
    for (let scope = context.sourceCode.getScope(node); scope; scope = scope.upper) {
      const declared = scope.set.get(node.name)?.defs[0]?.node;
      if (declared === undefined) continue;
      if (declared.type === 'ImportSpecifier') return declared;
      if (declared.type !== 'VariableDeclarator' || !declared.init) return node;
      if (declared.id.type === 'Identifier') return declared.init;
      const property = declared.id.properties?.find(
        (/** @type {Node} */ one) => one.value?.name === node.name,
      );
      return property?.key ?? node;
    }
    return node;
  }

  /** The names under which the expression has its text: `message` for `(error?.message ?? '').trim()`.
   * @param {Node | undefined} node
   * @returns {string[]} */
  function namesOf(node, isFollowed = false) {
    switch (node?.type) {
      case 'Identifier':
        return [node.name, ...(isFollowed ? [] : namesOf(valueOf(node), true))];
      case 'MemberExpression':
        return [node.property.name ?? ''];
      case 'LogicalExpression':
        return [node.left, node.right].flatMap((part) => namesOf(part, isFollowed));
      case 'CallExpression':
        if (node.callee.name === 'String') return namesOf(node.arguments[0], isFollowed);
        return /^(trim|slice|toLowerCase)$/.test(node.callee.property?.name ?? '')
          ? namesOf(node.callee.object, isFollowed)
          : [];
      default:
        return node?.expression ? namesOf(node.expression, isFollowed) : [];
    }
  }

  /** @param {Node} node
   * @param {Node} subject
   * @param {Node | null} pattern */
  function check(node, subject, pattern, isEquality = false) {
    if (!pattern) return;
    const value = valueOf(pattern);
    // One of two sentences that are made at run time may be compared with the other, to see a change.
    if (isEquality && value.expressions?.length > 0) return;
    // The words of an imported constant cannot be seen from here.
    const words = value.type === 'ImportSpecifier' ? 'its words' : wordsOf(value);
    const names = namesOf(subject);
    const isMessage = names.some((name) => messageName.test(name));
    // Punctuation and values, such as a path, stay when a message is reworded. One word that equals a `reason` is an identifier.
    const isMatch = isPhrase(words)
      ? isMessage || (value.type !== 'ImportSpecifier' && names.some((name) => textName.test(name)))
      : isMessage && !isEquality && /[a-z]{2}/i.test(words ?? '');
    if (isMatch) context.report({ node, messageId: 'matching' });
  }

  /** @type {Record<string, (node: Node) => void>} */
  const visitors = {
    CallExpression(node) {
      const { object, property } = node.callee;
      const [first] = node.arguments;
      if (searches.has(property?.name)) check(node, object, first);
      else if (property?.name === 'test' || property?.name === 'exec') check(node, first, object);
    },
    BinaryExpression(node) {
      if (node.operator !== '===' && node.operator !== '!==') return;
      check(node, node.left, node.right, true);
      check(node, node.right, node.left, true);
    },
    SwitchCase: (node) => check(node, node.parent.discriminant, node.test, true),
  };
  return visitors;
}

const matching =
  'Act on the data of an error or a finding, not on its words. See "Errors" in CONTRIBUTING.md.';

export default {
  meta: { name: 'holdfast' },
  rules: { 'no-message-matching': { meta: { messages: { matching } }, create } },
};
