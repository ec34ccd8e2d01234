// How the search reads words and ranks sections. MiniSearch scores them with BM25. A section need not have every word,
// because people ask in whole sentences.

import type MiniSearch from 'minisearch';
import type { Options } from 'minisearch';
import { stemmer } from 'stemmer';

export interface Entry {
  /** The section's address in the site. */
  readonly id: string;
  /** Of its page. */
  readonly title: string;
  /** Empty for the text below the page's title. */
  readonly heading: string;
  /** What the table of contents says about it. */
  readonly listedAs: string;
  readonly text: string;
  readonly opening: string;
}

export type Hit = Pick<Entry, 'id' | 'title' | 'heading' | 'opening'>;

const stopWords = new Set(
  `a about against an and are as at be being by can could do does for from get has have how i if in inside into is it its make
  me much my need now of on or our put s should that the there this to want we what when where which who will with would you
  your`.split(/\s+/),
);

/** Words that the search takes for one: the manual's term, and then what else people call it. */
const synonyms = [
  'remove delete destroy decommission',
  'grow enlarge expand extend resize increase bigger larger',
  'replace exchange',
  'revert rollback',
  'host server node hypervisor',
  'vm vms',
  'cpu processor vcpu core',
  'memory ram',
  'drive ssd hdd nvme',
  'card nic',
  'iso cd dvd cdrom',
  'project team tenant customer',
  'verify validate',
  'email mail smtp',
  'alert notification notify alarm',
  'fail failure broken broke dead died',
  'lose lost forgot forgotten',
  'certificate cert',
  'login logon signin',
  'snapshot snap',
  'fencing stonith',
  'ipmi ilo idrac bmc',
];

const termsOfSynonyms = new Map(
  synonyms.flatMap((line) => {
    const stems = line.split(' ').map(stemmer);
    return stems.map((stem) => [stem, stems[0]] as const);
  }),
);

function termOf(word: string): string {
  const stem = stemmer(word);
  return termsOfSynonyms.get(stem) ?? stem;
}

function termsOf(text: string): string[] {
  const plain = text
    .toLowerCase()
    .replace(/\b(cannot|\w+n['’]t)\b/g, 'not')
    .replace(/\b(e-mail|shut down|back up|set up|log in|sign in|fail over|roll back)\b/g, (pair) =>
      pair.replace(/[ -]/, ''),
    )
    .replace(/\b2(?=[ -](host|node|server))/g, 'two')
    .replaceAll('virtual machine', 'vm');
  const words = (plain.match(/[\p{L}\p{N}]+/gu) ?? [])
    .filter((word) => !stopWords.has(word))
    .map(termOf);
  // A name such as `vm-degraded` also counts as a whole.
  const names = plain.match(/\b[a-z]+([-_][a-z]+)+/g) ?? [];
  // So does an option such as `--on`, whose word alone says nothing.
  const options = plain.match(/(?<![\w-])--[a-z][a-z\d-]*/g) ?? [];
  // So does "not start", which tells a problem from the task.
  const negations = words.flatMap((word, at) => (words[at - 1] === 'not' ? `not ${word}` : []));
  return [...words, ...names, ...options, ...negations];
}

export const indexOptions: Options<Entry> = {
  fields: ['title', 'heading', 'listedAs', 'text'],
  storeFields: ['title', 'heading', 'opening'],
  tokenize: termsOf,
};

/** Task pages rank above the reference. For an option such as `--on`, the CLI reference ranks first. */
function weightOf(id: string, term: string): number {
  if (term.startsWith('--') && id.startsWith('reference/cli.html')) return 3;
  return id.startsWith('reference/') ? 0.6 : 1;
}

/** The memory for matching a mistyped word grows with the square of its length. */
const maxQuestionLength = 1000;

export function search(index: MiniSearch<Entry>, question: string): Hit[] {
  const sectionsWith = (term: string) => index.search(term, { tokenize: (it) => [it] }).length;
  const isUnknown = (term: string) => !term.includes(' ') && sectionsWith(term) === 0;
  return index
    .search(question.slice(0, maxQuestionLength), {
      boost: { title: 2, heading: 2.5, listedAs: 2.5 },
      boostDocument: weightOf,
      // BM25 counts in each field apart, so a word that is common in the text can seem rare in a heading.
      boostTerm: (term) => Math.sqrt(Math.log(1 + index.documentCount / (1 + sectionsWith(term)))),
      // A word that the manual does not have may be unfinished or mistyped.
      prefix: isUnknown,
      fuzzy: (term) => isUnknown(term) && 0.2,
    })
    .map(({ id, title, heading, opening }) => ({ id, title, heading, opening }));
}
