// Writes the keyboard layouts with which the web UI pastes into a guest's screen. libxkbcommon presses each key of a layout of
// xkeyboard-config, from which Linux guests also take theirs. It needs Debian's libxkbcommon0 and xkb-data.
//
// Usage: node scripts/keyboard-layouts.ts

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import koffi from 'koffi';
import {
  deadKeys,
  type Layout,
  levels,
  printingKeys,
} from '../web/src/console/paste/keystrokes.ts';

const wanted =
  `us us(intl) us(dvorak) gb be br ca ch ch(fr) cz de de(nodeadkeys) dk es fi fr fr(latin9) hu it jp latam no pl pt
  se tr`.split(/\s+/);

/** With AltGr, these keys give a symbol only in Linux. They are left out, so that the key which Windows has too is used. */
const linuxOnly: Readonly<Record<string, string>> = {
  be: 'AE07 AE11',
  ch: 'AE01',
  'ch(fr)': 'AE01',
  cz: 'AE02 AE03 AE07 AE09 AE10 AD11 AD12',
  it: 'AE07 AE10',
  latam: 'AE02',
  se: 'AE05',
};

const library = koffi.load('libxkbcommon.so.0');
const text = 'const char *';
koffi.struct('names', { rules: text, model: text, layout: text, variant: text, options: text });
const xkb = {
  context: library.func('void *xkb_context_new(int flags)'),
  keymap: library.func('void *xkb_keymap_new_from_names(void *context, names *names, int flags)'),
  name: library.func('const char *xkb_keymap_layout_get_name(void *keymap, uint32_t index)'),
  key: library.func('uint32_t xkb_keymap_key_by_name(void *keymap, const char *name)'),
  keysym: library.func('uint32_t xkb_keysym_from_name(const char *name, int flags)'),
  state: library.func('void *xkb_state_new(void *keymap)'),
  press: library.func('int xkb_state_update_key(void *state, uint32_t key, int direction)'),
  keysymOf: library.func('uint32_t xkb_state_key_get_one_sym(void *state, uint32_t key)'),
  codePoint: library.func('uint32_t xkb_keysym_to_utf32(uint32_t keysym)'),
};

const down = 1;
const context = xkb.context(0);
const modifierKeys = { ShiftLeft: 'LFSH', AltRight: 'RALT' };
const marks = new Map(deadKeys.map(({ keysym, mark }) => [xkb.keysym(keysym, 0), mark]));

function characterOf(keysym: number): string {
  const character = String.fromCodePoint(xkb.codePoint(keysym));
  return marks.get(keysym) ?? (/[\p{L}\p{N}\p{P}\p{S}]/u.test(character) ? character : ' ');
}

function layoutOf(id: string): Layout {
  const [layout, variant = ''] = id.split(/[()]/);
  const keymap = xkb.keymap(
    context,
    { rules: 'evdev', model: 'pc105', layout, variant, options: '' },
    0,
  );
  if (keymap === null) throw new Error(`xkeyboard-config has no layout ${id}`);
  const keysymOf = (state: unknown, key: string): number =>
    xkb.keysymOf(state, xkb.key(keymap, key));
  const hasAltGr = keysymOf(xkb.state(keymap), 'RALT') === xkb.keysym('ISO_Level3_Shift', 0);
  const rows = levels
    .filter((modifiers) => hasAltGr || !modifiers.includes('AltRight'))
    .map((modifiers) => {
      const state = xkb.state(keymap);
      for (const code of modifiers) xkb.press(state, xkb.key(keymap, modifierKeys[code]), down);
      const leftOut = modifiers.includes('AltRight') ? (linuxOnly[id] ?? '') : '';
      return printingKeys
        .map(({ xkbName }) =>
          leftOut.includes(xkbName) ? ' ' : characterOf(keysymOf(state, xkbName)),
        )
        .join('');
    });
  return { name: xkb.name(keymap, 0), rows };
}

const layouts = Object.fromEntries(wanted.map((id) => [id, layoutOf(id)]));
const json = JSON.stringify(layouts, null, 2).replace(
  /\p{M}/gu,
  (mark) => `\\u${mark.charCodeAt(0).toString(16).padStart(4, '0')}`,
);
writeFileSync(join(import.meta.dirname, '../web/src/console/paste/layouts.json'), `${json}\n`);
