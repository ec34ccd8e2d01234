// Reads and writes the text of a network file.

import { Document, isScalar, visit } from 'yaml';
import { type FileProblem, fileProblems } from '../model/network/network-file.ts';
import { type NetworkFile, NetworkFileSchema } from '../schema/network/host-network.ts';
import { YamlFile } from './documents.ts';
import { problemText } from './problems.ts';
import { readBySchema } from './schema.ts';

export { InvalidFile } from './problems.ts';

export const networkFileKind = { what: 'a network file', maxBytes: 512 * 1024 } as const;

export interface ReadNetworkFile {
  readonly file: NetworkFile;
  /** A refusal of the cluster, with the line of the key that it means. */
  located(refusal: FileProblem): string;
}

/** `name` is null for a text that has none. Throws InvalidFile with all mistakes that need no look at the hosts. */
export function readNetworkFile(text: string, name: string | null): ReadNetworkFile {
  const yaml = new YamlFile(text, name);
  const root = yaml.onlyDocument();
  const file = readBySchema(root, NetworkFileSchema);
  yaml.assertValid();
  const checking = fileProblems(file);
  let step = checking.next();
  while (step.done !== true) step = checking.next();
  for (const problem of step.value) root.at(problem.path).report(problem.text);
  yaml.assertValid();
  return {
    file,
    located({ path, text: message }) {
      const { line, key } = root.at(path);
      return path.length === 0 ? message : problemText(name, { line, key, message });
    },
  };
}

export function networkFileText(file: NetworkFile): string {
  const document = new Document(file, { aliasDuplicateObjects: false });
  visit(document, {
    Seq(_, list) {
      list.flow = list.items.every(isScalar);
    },
  });
  return document.toString({ lineWidth: 0, flowCollectionPadding: false });
}
