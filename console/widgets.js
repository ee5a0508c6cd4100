// SPDX-License-Identifier: Apache-2.0
// Small parts that all pages use.
import { curlOf, session } from './api.js';
import { fill, h, update } from './dom.js';

const COMMAND_SHOWN_MAX = 600; // characters; Copy takes all

export const button = (label, onclick, kind = '') =>
  h('button', { type: 'button', class: kind, onclick }, label);

/** A button that changes something: off while the broker is away. */
export const writeButton = (label, onclick, kind = '') => h('button', {
  type: onclick ? 'button' : 'submit', class: `writes ${kind}`, disabled: session.isAway, onclick,
}, label);

/** The tone is good, warn, bad or plain. A colour always has its word. */
export const badge = (tone, word) => h(`span.badge.${tone}`, word);
export const soft = (...text) => h('span.soft', text);
export const warning = (...text) => h('p.notice.warn', h('span', text));

/** Quotes a name that begins or ends with white space, which a page would not show. */
export const legible = name => name === name.trim() ? name : `“${name}”`;

export const link = (address, ...text) => h('a', { href: '#' + address }, text);

export const field = (label, control, hint) =>
  h('label.field', h('span', label), control, hint && h('small', hint));

export const input = (name, more = {}) =>
  h('input', { name, autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false', ...more });

/** A choice is a value, or [value, label]. */
export const select = (name, choices, more = {}) => h('select', { name, ...more },
  choices.map(choice => [choice].flat()).map(([value, label]) =>
    h('option', { value }, label ?? value)));

export const heading = (title, ...actions) =>
  h('div.heading', h('h1', { tabindex: -1 }, title), h('div.row', actions));

export const facts = pairs => h('dl.facts', Object.entries(pairs).map(([name, value]) =>
  value != null && h('div', h('dt', name), h('dd', value))));

export const problem = (error, retry) => h('p.notice.bad', { role: 'alert' },
  h('span', error.status ? `${error.message} (status ${error.status})` : error.message),
  retry && button('Retry', retry));

let announcementTimer;

/** Says that something was done, to the eye and to a screen reader. */
export function announce(...text) {
  const place = document.getElementById('announcement');
  fill(place, h('p', text));
  clearTimeout(announcementTimer);
  announcementTimer = setTimeout(() => fill(place), 8000);
}

/** Browsers have navigator.clipboard only for HTTPS and localhost. */
async function copy(text) {
  if (navigator.clipboard) return navigator.clipboard.writeText(text);
  document.oncopy = event => {
    event.clipboardData.setData('text/plain', text);
    event.preventDefault();
  };
  const isCopied = document.execCommand('copy');
  document.oncopy = null;
  if (!isCopied) throw new Error('the browser refuses');
}

/** A button that does something small and says itself how it went. */
export function quickButton(label, done, act) {
  return h('button.small', {
    type: 'button',
    'aria-live': 'polite',
    async onclick({ currentTarget: self }) {
      self.textContent = await act().then(() => done, error => `Failed: ${error.message}`);
      setTimeout(() => self.textContent = label, 2500);
    },
  }, label);
}

export const copyButton = (label, textOf) =>
  quickButton(label, 'Copied', async () => copy(await textOf()));

export function saveBlob(blob, name) {
  const href = URL.createObjectURL(blob);
  h('a', { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60000);
}

/** Requests as curl commands; `show` changes them. */
export function curlBox({ open = false } = {}, ...first) {
  let requests;
  const text = () => requests.map(curlOf).join('\n');
  const code = h('pre');
  const node = h('details.curl', { open }, h('summary', 'The same with curl'),
    h('div', code, copyButton('Copy command', text)));
  node.show = (...given) => {
    requests = given;
    node.hidden = !given.length;
    const all = text();
    update(code, all.slice(0, COMMAND_SHOWN_MAX), all.length > COMMAND_SHOWN_MAX && '…');
  };
  node.show(...first);
  return node;
}
