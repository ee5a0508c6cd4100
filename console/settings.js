// SPDX-License-Identifier: Apache-2.0
// #/topics/T/config: the settings. Only those that were changed are sent.
import { isAdmin, path } from './api.js';
import { fill, h, update } from './dom.js';
import { duration, readDuration, readSize, size } from './format.js';
import { actionForm } from './forms.js';
import { panel } from './panel.js';
import { SETTINGS } from './setting_table.js'; // made by the build
import { deletionDialog, describeRequest, effectOfSettings, purgeDialog } from './topic_removal.js';
import { POLICIES, topicHead } from './topics.js';
import { announce, badge, button, field, input, select, writeButton } from './widgets.js';

const UNITS = {
  duration: { read: readDuration, format: duration, example: '7d' },
  size: { read: readSize, format: size, example: '1 GiB' },
};

/** `defaults` has the settings that were set on the topic itself. */
function setting({ name, type, unlimited, fixed, about, ...row }, config, defaults) {
  const textIn = values => name in values ? String(values[name] ?? 'unlimited') : row.default;
  const old = textIn(config);
  let isReset = false;
  const unit = UNITS[type];
  const state = h('span');
  const choices = { set: POLICIES, flag: ['true', 'false'] }[type] ?? row.choices;
  const more = { value: old, disabled: !isAdmin() || fixed, oninput: () => explain(false) };
  const control = choices ? select(name, choices, more) : input(name, more);
  const isChanged = () => isReset || control.value.trim() !== old;

  function read() {
    const text = control.value.trim();
    if (!unit && unlimited && text === row.default) return null;
    if (!unit && /^\d*\.?\d+$/.test(text)) return Number(text);
    if (!unit) return /^(true|false)$/.test(text) ? text === 'true' : text;
    if (text === row.default && /^-\d$/.test(text)) return Number(text);
    const amount = unit.read(text);
    if (amount !== null || unlimited && ['unlimited', '-1'].includes(text)) return amount;
    throw new Error(`${name}: “${text}” is not a ${type}. ` +
      `Write ${unit.example}${unlimited ? ', unlimited' : ''} or a number.`);
  }

  function explain(byReset) {
    isReset = byReset;
    const amount = unit?.read(control.value);
    update(state,
      isChanged() && [badge('warn', `${isReset ? 'reset' : 'changed'} from ${old}`), ' '],
      amount != null && h('b', amount > 2 ** 62 ? 'No limit. ' : `${unit.format(amount)}. `));
  }

  function reset() {
    control.value = textIn(defaults);
    explain(true);
    control.focus();
  }

  explain(false);
  const resetter = isAdmin() && !fixed && name in defaults &&
    [' ', button('Reset to default', reset, 'link')];
  return { name, read, isChanged, isReset: () => isReset,
    node: field(h('code', name), control, [state, about, resetter]) };
}

const valuesOf = settings => Object.fromEntries(settings.map(each => [each.name, each.read()]));

/** A policy that deletes takes effect after the limits that go with it, and any other before. */
function requestsOf(place, changed) {
  const edits = valuesOf(changed.filter(each => !each.isReset()));
  const rankOf = names => !names.includes('cleanup_policy') ? 0
    : valuesOf(changed).cleanup_policy.includes('delete') ? 1 : -1;
  return [[Object.keys(edits), { method: 'PUT', path: place, body: edits }],
    ...changed.filter(each => each.isReset())
      .map(({ name }) => [[name], { method: 'DELETE', path: `${place}/${name}` }]),
  ].filter(([names]) => names.length).sort(([a], [b]) => rankOf(a) - rankOf(b))
    .map(([, request]) => request);
}

export function settingsPage(page) {
  const body = h('div.card');
  let isSaved = false;

  function show({ config, defaults = {} }) {
    const settings = SETTINGS.map(row => setting(row, config, defaults));
    const grid = isNamed => h('div.settings',
      settings.filter(({ name }) => name in config === isNamed).map(each => each.node));
    const fields = h('div.stack', grid(true),
      h('details', h('summary', 'More settings, all at their defaults'), grid(false)));
    const changed = () => settings.filter(each => each.isChanged());
    const force = field('Force, even if a queue’s unfinished jobs are deleted',
      select('force', ['no', 'yes']));
    fill(body, !isAdmin() ? fields : actionForm({
      fields: [fields, force],
      label: 'Save changes',
      effect: () => changed().length > 0 && effectOfSettings(page.name, valuesOf(changed()),
        changed().filter(each => each.isReset()).map(each => each.name)),
      request(values) {
        force.hidden = !changed().some(({ name }) => /^(retention|cleanup)/.test(name));
        if (!changed().length) throw new Error('No setting was changed.');
        return requestsOf(path`/topics/${page.name}/config`, changed())
          .map(each => values.force === 'yes' ? { ...each, query: { force: true } } : each);
      },
      done() {
        isSaved = true;
        node.refresh();
      },
    }));
    if (isSaved) {
      body.querySelector('[type=submit]').focus();
      announce('Saved.');
    }
  }

  const node = panel(page, { request: describeRequest(page.name), show }, body,
    isAdmin() && h('div.row', writeButton('Purge records…', () => purgeDialog(page), 'danger'),
      writeButton('Delete topic…', () => deletionDialog(page), 'danger')));
  return [topicHead(page, '/config', {}), node];
}
