// SPDX-License-Identifier: Apache-2.0
// Moving a group: choose, preview, confirm. What is confirmed is the list of the preview, not the
// question, so the group lands there however the topic has grown since.
import { path } from './api.js';
import { fill, h } from './dom.js';
import { count, counted } from './format.js';
import { actionForm, dialog } from './forms.js';
import { effectOnJobs } from './queue.js';
import { PARTITION, Table } from './table.js';
import { readMoment, zone } from './time.js';
import { button, field, input, select, soft, warning } from './widgets.js';

const TARGETS = [['start', 'the start'], ['end', 'the end'], ['time', 'a time'],
  ['offset', 'an offset']];

function effectOf({ from, to }) {
  if (from === null) return 'first commit';
  const step = BigInt(to) - BigInt(from);
  // A step of this size includes the gap of a recovery, so it is no number of records.
  if (step >= 2 ** 32 || step <= -(2 ** 32)) return step > 0 ? 'skips ahead' : 'goes back';
  return step > 0 ? `skips ${count(step)}` : step < 0 ? `${count(-step)} back` : soft('stays');
}

const COLUMNS = [
  PARTITION,
  { title: 'Old', kind: 'number', cell: move => move.from ?? soft('none') },
  { title: 'New', kind: 'number', cell: move => h('b', move.to) },
  { title: 'Effect', kind: 'number bare', cell: effectOf },
];

function readNumber(text, what) {
  if (!/^\s*\d+\s*$/.test(text)) throw new Error(`“${text}” is not a valid ${what}.`);
  return BigInt(text);
}

const questionOf = ({ to, time, offset, topic, partitions }) => ({
  to,
  timestamp_ms: to === 'time' ? readMoment(time.trim()) : undefined,
  offset: to === 'offset' ? readNumber(offset, 'offset') : undefined,
  topic: topic || undefined,
  partitions: partitions.match(/[^\s,]+/g)?.map(each => readNumber(each, 'partition')),
  dry_run: true,
});

export function seekDialog(page, group, moved) {
  const requestOf = body => ({ method: 'POST', path: path`/groups/${group.group}/seek`, body });
  const topics = [...new Set(group.partitions.map(row => row.topic))];
  const time = field(`Time (${zone})`, input('time', { placeholder: '2026-12-24 08:00, -15m' }));
  const offset = field('Offset', input('offset', { inputmode: 'numeric' }));
  const to = select('to', TARGETS, { oninput: showTarget });

  function showTarget() {
    time.hidden = to.value !== 'time';
    offset.hidden = to.value !== 'offset';
  }

  function chooseAgain() {
    fill(step, choice);
    to.focus();
  }

  function preview({ moves }) {
    const table = new Table(page, { label: 'Moves', columns: COLUMNS });
    const list = h('div.scroll', { tabindex: 0, role: 'group', 'aria-label': 'Moves' }, table.node);
    fill(step, actionForm({
      fields: [h('div.heading', 'Nothing has moved yet.', button('Back', chooseAgain, 'small')),
        list],
      label: `Move ${counted(moves.length, 'partition')}`,
      effect: group.kind === 'share' ? () => effectOnJobs(group.group, moves) : null,
      request: () => requestOf({ moves }),
      success: `The offsets of ${group.group} were moved.`,
      done() {
        node.close();
        moved();
      },
    }));
    table.show(moves);
    list.focus();
  }

  const choice = actionForm({
    fields: [
      group.members.length > 0 &&
        warning('The group has members. Stop them first, or they would overwrite the new offsets.'),
      h('div.fields', field('Move to', to), time, offset),
      h('div.fields',
        field('Topic', select('topic', topics.length === 1 ? topics : [['', 'all'], ...topics])),
        field('Partitions', input('partitions', { placeholder: 'all, or 0, 2' }))),
    ],
    label: 'Preview',
    warnsItself: true, // A preview changes nothing.
    request: values => requestOf(questionOf(values)),
    done: preview,
  });
  const step = h('div', choice);
  showTarget();
  const node = dialog(`Move ${group.group}`, step);
}
