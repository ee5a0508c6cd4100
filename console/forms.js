// SPDX-License-Identifier: Apache-2.0
// Dialogs, and the one way in which anything is changed: a form that shows its request.
import { call, nodeLabel } from './api.js';
import { fill, h } from './dom.js';
import { stringify } from './json.js';
import {
  announce, button, curlBox, field, input, problem, warning, writeButton,
} from './widgets.js';

/** Modal. Escape closes it, after a warning if something was typed, and the browser gives the focus
 * back. */
export function dialog(title, ...content) {
  const hint = h('div');
  let isTyped;
  function oninput({ target }) {
    isTyped ||= target.tagName !== 'SELECT';
    fill(hint);
  }
  function oncancel(event) {
    if (!isTyped || hint.firstChild) return;
    event.preventDefault();
    reveal(hint, warning('Press Escape again to discard what you have typed.'));
  }
  const node = h('dialog', { 'aria-label': title, oninput, oncancel },
    h('div.heading', h('h2', title), button('Close', () => node.close(), 'small')), hint, content);
  node.addEventListener('close', () => node.remove());
  document.body.append(node);
  node.showModal();
  node.querySelector('input, textarea, select')?.focus();
  return node;
}

/** Puts a notice into `place`, and scrolls to it. */
function reveal(place, ...notice) {
  fill(place, notice);
  place.scrollIntoView({ block: 'nearest' });
}

/**
 * A form whose button is busy while `submit(values)` runs, and which shows what that throws.
 * `below` follows the button.
 */
export function busyForm({ fields, sender, submit, below, ...handlers }) {
  const trouble = h('div');
  const state = h('span.soft', { role: 'status' });

  async function onsubmit(event) {
    event.preventDefault();
    if (form.ariaBusy) return;
    form.ariaBusy = 'true';
    fill(state, 'Working…');
    fill(trouble);
    try {
      await submit(form.values());
    } catch (error) {
      if (form.isConnected) reveal(trouble, problem(error));
      else dialog('The request has failed', problem(error));
    }
    form.ariaBusy = null;
    fill(state);
  }

  function onkeydown(event) { // An Enter that is held down would confirm what it has just revealed.
    if (event.repeat && event.key === 'Enter' && !event.target.rows) event.preventDefault();
  }

  const form = h('form.stack', { onsubmit, onkeydown, ...handlers },
    fields, trouble, h('div.row.sender', sender, state), below);
  form.values = () => Object.fromEntries(new FormData(form));
  return form;
}

/** The broker's errors name a request's fields, and a form has other labels for them. */
const inFormWords = text => text
  .replace(/^acls\[(\d+)]\.topic_prefix/, (_, index) => `The prefix of grant ${+index + 1}`)
  .replace(/^(acls|records)\[0](\.|:? )/, '')
  .replace(/with `esk acl remove`.*/, 'on the page ACLs, or choose another name')
  .replace(/(?<![\w'".])(produce|consume)_bytes_per_sec\b/g, 'the $1 quota')
  .replace(/(?<![\w'".])(resource|pattern|client)_(name|type|id)\b/g, '$1 $2');

/** Names what a successful change has left open. */
function showCaveats({ warning: text, missing_nodes: nodes }, warnsItself) {
  const notices = [!warnsItself && text, nodes?.length > 0 &&
    `Not confirmed by ${nodes.map(nodeLabel).join(', ')}. Until a node has caught up, its ` +
    'clients are served as before the change.'].filter(Boolean);
  if (notices.length) {
    dialog('Done, with a warning', h('div.stack', notices.map(each => warning(each))));
  }
}

/**
 * `request(values)` makes the request, or a list of them, from the named fields, or throws what is
 * wrong with them. `check(values)` may throw or reject as well, at sending. `effect(values)`
 * resolves to a text that says what would be lost, or to nothing; no request is sent before that
 * text was shown. `done(answer)` follows a success, and the text `success` announces it.
 * `ifInDoubt` is the advice after an unknown outcome. With `warnsItself`, the page already says
 * what the response warns of.
 */
export function actionForm({ fields, label, kind = 'primary', request, check, effect, done,
  success, warnsItself, ifInDoubt = 'Look at the current state before you try again.' }) {
  const consequence = h('div');
  const curl = curlBox({ open: true });
  const requestsOf = values => [request(values)].flat();
  const choiceOf = ({ name, ...values }) => stringify(values); // A typed name only confirms.
  let explained;

  function showCommand() {
    if (choiceOf(form.values()) !== explained) fill(consequence);
    try {
      curl.show(...requestsOf(form.values()));
    } catch {
      curl.show(); // it is told at sending, not while somebody types
    }
  }

  /** Returns whether there is an effect to read. */
  async function explain(values) {
    const text = await effect(values);
    explained = choiceOf(values);
    if (text) {
      reveal(consequence, h('p.notice.warn', { role: 'alert' },
        h('span', text, ` To go on, press “${label}”.`)));
    }
    showCommand();
    return Boolean(text);
  }

  async function send(each, isBegun) {
    try {
      return await call(each);
    } catch (error) {
      if (error.answer?.unsent) return error.answer; // A redrive reports its own failure.
      error.message = inFormWords(error.message);
      if (error.isInDoubt && each.method && !each.body?.dry_run) {
        error.message = `The outcome is unknown. ${ifInDoubt} Cause: ${error.message}`;
      } else if (isBegun) {
        error.message = `Only a part was done. ${ifInDoubt} Cause: ${error.message}`;
      }
      throw error;
    }
  }

  async function submit(values) {
    const content = () => form.isConnected && stringify([...new FormData(form)]);
    const submitted = content();
    await check?.(values);
    const isSeen = consequence.hasChildNodes() && choiceOf(values) === explained;
    await opening;
    if (effect && !isSeen && await explain(values)) return;
    if (content() !== submitted) throw new Error('Nothing was sent, because the form was changed.');
    const answers = [];
    let isBegun = false;
    for (const each of requestsOf(values)) {
      answers.push(await send(each, isBegun));
      isBegun ||= !each.body?.dry_run;
    }
    done(...answers);
    if (success) announce(success);
    for (const answer of answers) showCaveats(answer, warnsItself);
  }

  const sender = writeButton(label, null, kind);
  sender.onclick = event => event.detail < 2; // A double click must not confirm what it has opened.
  const form = busyForm({ fields: [fields, consequence], sender,
    submit, below: curl, oninput: showCommand, onclick: showCommand });
  const opening = effect && explain(form.values()).catch(() => null); // It is told at sending.
  showCommand();
  return form;
}

export function actionDialog(title, action) {
  const node = dialog(title, actionForm({
    ...action,
    done(...answers) {
      node.close();
      action.done(...answers);
    },
  }));
}

/** For what cannot be undone: asks for the name. Without `request`, it deletes `path`.
 * `idOf(name)` resolves to a value that changes when the object is created again. */
export function removalDialog({ label, name, warning: text, fields, path, idOf, ...action }) {
  const identify = () => idOf?.(name).then(stringify, () => null);
  const shownId = identify();
  actionDialog(`${label} ${name}`, {
    fields: [h('p', text), fields,
      field(['Type ', h('code', name), ' to confirm'], input('name'))],
    label,
    kind: 'danger',
    request: () => ({ method: 'DELETE', path }),
    async check(values) {
      const [typed, shown] = [values.name, name].map(each => each.replace(/\s+/g, ' ').trim());
      if (typed !== shown) throw new Error('The name does not match.');
      if (await shownId !== await identify()) {
        throw new Error(`Nothing was deleted, because ${name} has changed. Open the dialog again.`);
      }
    },
    ...action,
  });
}

/** Rows of fields that can be added and removed. `makeRow(item)` gives {node, read}. */
export function rowList(noun, items, makeRow) {
  const rows = new Set();
  const adder = button(`Add ${noun}`, () => add().querySelector('input').focus(), 'small');
  const node = h('div.stack', adder);

  function add(item) {
    const row = makeRow(item);
    const line = h('div.fields', row.node, button('Remove', () => {
      rows.delete(row);
      line.remove();
      adder.focus();
    }));
    rows.add(row);
    adder.before(line);
    return line;
  }

  items.forEach(add);
  return { node, read: () => [...rows].map(row => row.read()) };
}
