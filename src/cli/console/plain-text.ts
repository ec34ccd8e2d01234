// Reduces a guest's output to printable text, tabs and newlines, so that it cannot move the cursor, retitle the window
// or make the terminal answer. A state machine after ECMA-48, because a sequence may be split between two chunks.

import { StringDecoder } from 'node:string_decoder';

/** `csi`: a control sequence, up to its final character. `string`: an OSC, DCS, SOS, PM or APC, up to its terminator. */
type State = 'text' | 'escape' | 'intermediate' | 'csi' | 'string';

const esc = '\u001b';
const bell = '\u0007';
/** C0 and C1 controls, and the marks that reorder bidirectional text. */
const control = /[\p{Cc}\p{Bidi_Control}]/u;

export class PlainText {
  readonly #decoder = new StringDecoder('utf8');
  #state: State = 'text';
  #isLineOpen = false;
  /** The guest has moved its cursor, so further text gets a line of its own. */
  #hasMoved = false;

  push(bytes: Buffer): string {
    let text = '';
    for (const character of this.#decoder.write(bytes)) text += this.#next(character);
    return text;
  }

  /** Returns the newline that an unfinished line lacks, and forgets an unfinished sequence. */
  endLine(): string {
    this.#decoder.end();
    this.#state = 'text';
    return this.#isLineOpen ? this.#next('\n') : '';
  }

  #next(character: string): string {
    // A newline ends any sequence, so that one without an end cannot hide the rest of the log.
    if (character === '\n') {
      this.#state = 'text';
      this.#isLineOpen = false;
      return character;
    }
    if (character === esc) this.#state = 'escape';
    else if (this.#state === 'text') return this.#print(character);
    else {
      this.#hasMoved ||= this.#state === 'csi' && 'Hf'.includes(character);
      this.#state = nextState(this.#state, character);
    }
    return '';
  }

  #print(character: string): string {
    this.#hasMoved ||= character === '\r';
    if (character !== '\t' && control.test(character)) return '';
    const lineBreak = this.#hasMoved && this.#isLineOpen ? '\n' : '';
    this.#hasMoved = false;
    this.#isLineOpen = true;
    return lineBreak + character;
  }
}

function nextState(state: State, character: string): State {
  if (state === 'string') return character === bell ? 'text' : 'string';
  if (state === 'csi') return character < '@' ? 'csi' : 'text';
  if (character < '0') return 'intermediate';
  if (state === 'intermediate') return 'text';
  if (character === '[') return 'csi';
  return ']PX^_'.includes(character) ? 'string' : 'text';
}
