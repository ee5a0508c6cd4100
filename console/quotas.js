// SPDX-License-Identifier: Apache-2.0
// #/quotas. Lists, sets and removes the byte rates of users and client ids.
import { h } from './dom.js';
import { readSize, size } from './format.js';
import { actionDialog } from './forms.js';
import { listPanel } from './list.js';
import { announce, button, field, heading, input, writeButton } from './widgets.js';

export const quotaOf = bytes => bytes === null ? 'unlimited' : `${size(bytes)}/s`;

/** Returns null for an empty field. */
export function readQuota(text) {
  const bytes = readSize(text);
  if (text && bytes === null) throw new Error(`“${text}” is not a size, such as 500 kB or 1 MiB.`);
  return bytes;
}

const nameOf = ({ user, client_id }) => [user != null && `user ${user}`,
  client_id != null && `client id ${client_id}`].filter(Boolean).join(', ');

function quotaDialog(old, changed) {
  const name = (label, name) => field(label, input(name, { placeholder: 'any' }));
  const rate = (label, name) => field(`${label} quota per second`,
    input(name, { value: old?.[`${name}_bytes_per_sec`], placeholder: 'unlimited' }));
  actionDialog(old ? `Quota of ${nameOf(old)}` : 'New quota', {
    fields: [
      !old && h('div.fields', name('User', 'user'), name('Client id', 'client_id')),
      h('div.fields', rate('Produce', 'produce'), rate('Consume', 'consume')),
      h('p', 'Each node applies the rates separately. ', old ? 'Empty both to remove the quota.'
        : 'The name <default> stands for each user or client id without a quota of its own.'),
    ],
    label: 'Set quota',
    check({ produce, consume }) {
      if (!old && !produce && !consume) throw new Error('Enter at least one rate.');
    },
    request(values) {
      // A new quota leaves a rate that the same user or client id already has.
      const rateOf = text => readQuota(text) ?? (old ? null : undefined);
      return { method: 'PUT', path: '/admin/quotas', body: {
        user: old ? old.user : values.user || undefined,
        client_id: old ? old.client_id : values.client_id || undefined,
        produce_bytes_per_sec: rateOf(values.produce),
        consume_bytes_per_sec: rateOf(values.consume),
      } };
    },
    done() {
      announce('The quota is set.');
      changed();
    },
  });
}

export function quotasPage(page) {
  const rate = (title, name) =>
    ({ title, sort: name, width: 10, cell: quota => quotaOf(quota[name]) });
  const list = listPanel(page, {
    label: 'Quotas',
    request: { path: '/admin/quotas' },
    rowsOf: ({ quotas }) => quotas.map(quota => ({ ...quota, name: nameOf(quota) })),
    columns: [
      { title: 'Applies to', kind: 'main', sort: 'name',
        cell: quota => button(quota.name, () => quotaDialog(quota, list.refresh), 'link') },
      rate('Produce', 'produce_bytes_per_sec'),
      rate('Consume', 'consume_bytes_per_sec'),
      { title: 'Not enforced', kind: 'minor', cell: quota => quota.not_enforced ?? '' },
    ],
    keyOf: quota => quota.name,
    sort: 'name',
    empty: () => 'There are no quotas yet.',
  });
  return [
    heading('Quotas', writeButton('New quota', () => quotaDialog(null, list.refresh), 'primary')),
    list,
  ];
}
