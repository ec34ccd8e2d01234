// Uses a page with the keyboard alone, and finds what cannot be used that way.

import type { Locator, Page } from 'playwright-core';

const controls = 'a[href], button, input, select, textarea, summary, [tabindex="0"]';

/** Marks the elements that listen for clicks, in each document that the page loads from now on. */
export async function markClickListeners(page: Page): Promise<void> {
  await page.addInitScript(`{
    const listen = Element.prototype.addEventListener;
    Element.prototype.addEventListener = function (type, ...rest) {
      if (/^(dbl)?click$/.test(type)) this.listensForClicks = true;
      return listen.call(this, type, ...rest);
    };
  }`);
}

/** Records each stop of the focus, and the flaws of that stop. Returns the number of controls. */
const beginRound = `{
  const main = document.querySelector('main');
  const isShown = (it) => it.checkVisibility({ visibilityProperty: true }) && !it.disabled;
  const all = [...main.querySelectorAll(${JSON.stringify(controls)})].filter(isShown);
  const flaws = [];
  const flaw = (text, it) => flaws.push(text + ': ' + it.outerHTML.slice(0, 120));
  const missed = new Set(all.filter((it) => it.tabIndex === 0 && (it.type !== 'radio' || it.checked)));
  const isOutlined = (it) => it && getComputedStyle(it).outlineStyle !== 'none';
  let last = null;
  function onStop({ target, key }) {
    if (key !== 'Tab' || !missed.delete(target)) return;
    if (target.closest('.xterm')) return; // its cursor shows the focus
    const box = target.getClientRects()[0];
    const top = document.elementFromPoint(box.left + Math.min(box.width / 2, 8), box.top + Math.min(box.height / 2, 8));
    if (!isOutlined(target) && !isOutlined(target.parentElement)) flaw('its focus does not show', target);
    else if (box.height < innerHeight / 2 && !target.contains(top) && !top?.contains(target)) flaw('its focus is covered', target);
    const before = last?.getBoundingClientRect();
    if (before && box.bottom <= before.top && box.right <= before.left) flaw('the focus jumps back', target);
    last = target;
  }
  main.addEventListener('keyup', onStop);
  main.focus();
  window.endRound = () => {
    main.removeEventListener('keyup', onStop);
    for (const it of missed) if (it.isConnected) flaw('Tab does not reach it', it);
    for (const it of main.querySelectorAll('*'))
      if (it.listensForClicks && isShown(it) && !it.closest(${JSON.stringify(`${controls}, .xterm`)})) flaw('only a pointer can use it', it);
    return flaws;
  };
  window.missed = missed;
  all.length;
}`;

/** Presses Tab through the content of the page. */
export async function keyboardFlaws(page: Page): Promise<string[]> {
  const stops = await page.evaluate<number>(beginRound);
  // A date field has several stops, and a live list grows meanwhile.
  for (let stop = 0; stop < stops + 40; stop++) {
    if (stop >= stops && (await page.evaluate('missed.size === 0'))) break;
    await page.keyboard.press('Tab');
  }
  return page.evaluate('endRound()');
}

export const hasFocus = (control: Locator): Promise<boolean> =>
  control.evaluate((it) => it === it.ownerDocument.activeElement);

/** Presses Tab until the control has the focus. */
export async function tabTo(control: Locator): Promise<void> {
  for (let presses = 0; presses < 150; presses++) {
    if (await hasFocus(control)) return;
    await control.page().keyboard.press('Tab');
  }
  throw new Error(`Tab does not reach ${control.toString()}`);
}
