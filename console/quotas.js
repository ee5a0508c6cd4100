// SPDX-License-Identifier: Apache-2.0
// #/quotas. Lists, sets and removes the byte rates of users and client ids.
import { call, isAdmin } from './api.js';
import { h } from './dom.js';
import { byteRate, readSize } from './format.js';
import { actionDialog } from './forms.js';
import { actionColumn, listPanel } from './list.js';
import { button, field, heading, input, writeButton } from './widgets.js';

const QUOTAS = { path: '/admin/quotas' };
const RATES = ['produce', 'consume'];

/** Where a rate is not set, a more general quota may still apply. */
const quotaOf = bytes => bytes === null ? 'not set' : byteRate(bytes);

/** Returns null for an empty field. */
export function readQuota(text) {
  const bytes = readSize(text.replace(/\/s\s*$/, ''));
  if (text && bytes === null) throw new Error(`“${text}” is not a size, such as 500 kB or 1 MiB.`);
  return bytes;
}

const nameOf = ({ user, client_id }) => [user != null && `user ${user}`,
  client_id != null && `client id ${client_id}`].filter(Boolean).join(', ');

const rateOf = (quota, name) => quota?.[`${name}_bytes_per_sec`];
const ratesOf = quota => RATES.filter(name => rateOf(quota, name) !== null);

/** Resolves to a line for each quota with a rate that `isWanted` accepts. */
export const quotaLines = async isWanted => (await call(QUOTAS)).quotas.filter(isWanted)
  .flatMap(quota => ratesOf(quota).map(name =>
    `${nameOf(quota)}: ${name} ${quotaOf(rateOf(quota, name))}`));

/** `rates` has pairs such as ['produce', 1024]. The rate null means no limit. */
const quotaRequest = ({ user, client_id }, rates) => ({ method: 'PUT', path: '/admin/quotas',
  body: { user, client_id,
    ...Object.fromEntries(rates.map(([name, rate]) => [`${name}_bytes_per_sec`, rate])) } });

/** The fields `produce` and `consume`, with the rates of `old`, which may be null. */
export const rateFields = old => h('div.fields', ['Produce', 'Consume'].map((label, index) =>
  field(`${label} quota per second`,
    input(RATES[index], { value: rateOf(old, RATES[index]), placeholder: 'not set' }))));

function removeDialog(quota, changed) {
  const shown = ratesOf(quota);
  actionDialog(`Remove the quota of ${quota.name}`, {
    fields: shown.map(name =>
      h('p', `The ${name} rate of ${quotaOf(rateOf(quota, name))} is removed.`)),
    label: 'Remove',
    kind: 'danger',
    request: () => quotaRequest(quota, shown.map(name => [name, null])),
    success: 'The quota is removed.',
    done: changed,
  });
}

function quotaDialog(old, changed) {
  const name = (label, name) => field(label, input(name, { placeholder: 'any' }));
  const entityOf = ({ user, client_id }) =>
    ({ user: user.trim() || undefined, client_id: client_id || undefined });
  async function effect(values) {
    const lines = await quotaLines(quota => nameOf(quota) === nameOf(entityOf(values)));
    return lines.length > 0 && `This changes an existing quota (${lines.join('; ')}).`;
  }
  actionDialog(old ? `Quota of ${nameOf(old)}` : 'New quota', {
    fields: [
      !old && h('div.fields', name('User', 'user'), name('Client id', 'client_id')),
      rateFields(old),
      h('p', 'Each node applies the rates separately. ', old ? 'An empty rate is removed.'
        : 'The name <default> stands for each user or client id without a quota of its own.'),
    ],
    label: 'Set quota',
    effect: !old && effect,
    request(values) {
      // Somebody else may have changed the other rate meanwhile.
      const edited = RATES.filter(name =>
        values[name].trim() !== String(rateOf(old, name) ?? ''));
      if (!edited.length) throw new Error(old ? 'No rate was changed.' : 'Enter a rate.');
      return quotaRequest(old ?? entityOf(values),
        edited.map(name => [name, readQuota(values[name].trim())]));
    },
    success: 'The quota is saved.',
    done: changed,
  });
}

export function quotasPage(page) {
  const rate = (title, name) =>
    ({ title, sort: name, width: 10, cell: quota => quotaOf(quota[name]) });
  const list = listPanel(page, {
    label: 'Quotas',
    request: QUOTAS,
    rowsOf: ({ quotas }) => quotas.map(quota => ({ ...quota, name: nameOf(quota) })),
    columns: [
      { title: 'Applies to', kind: 'main', sort: 'name',
        cell: quota => !isAdmin() ? quota.name
          : button(quota.name, () => quotaDialog(quota, list.refresh), 'link') },
      rate('Produce', 'produce_bytes_per_sec'),
      rate('Consume', 'consume_bytes_per_sec'),
      { title: 'Not enforced', kind: 'minor', cell: quota => quota.not_enforced ?? '' },
      actionColumn('Remove…', quota => removeDialog(quota, list.refresh),
        quota => ratesOf(quota).length > 0),
    ],
    keyOf: quota => quota.name,
    sort: 'name',
    empty: () => 'There are no quotas yet.',
  });
  return [
    heading('Quotas',
      isAdmin() && writeButton('New quota', () => quotaDialog(null, list.refresh), 'primary')),
    list,
  ];
}
