// SPDX-License-Identifier: Apache-2.0
// The jobs of a share group by state, which are a part of #/groups/G.
import { call, isAdmin, mayWrite, path } from './api.js';
import { h, update } from './dom.js';
import { count, counted, partitionName } from './format.js';
import { dialog } from './forms.js';
import { jobDialog, orderLine } from './job.js';
import { panel } from './panel.js';
import { redriveDialog } from './redrive.js';
import { Table } from './table.js';
import { button, facts, link, problem, soft, writeButton } from './widgets.js';

const STATES = { waiting: 'Waiting', in_flight: 'In flight', delayed: 'Delayed' };

const COLUMNS = [
  { title: 'Topic and partition', kind: 'main', sort: 'topic', cell: partitionName },
  ...Object.entries({ ...STATES, dead: 'Given up so far' }).map(([state, title]) =>
    ({ title, kind: 'number', sort: state, width: 9, format: count })),
];

/** Says which jobs the `moves` of a seek, or else the queue's deletion, cancel; or returns ''. */
export async function effectOnJobs(group, moves) {
  const { partitions, unavailable_partitions } = await call({ path: path`/groups/${group}/queue` });
  const affected = partitions.filter(row => !moves ||
    moves.some(move => move.topic === row.topic && move.partition === row.partition));
  const jobs = Object.entries({ ...!moves && { waiting: 'waiting' }, in_flight: 'running',
    delayed: 'delayed', archiving: 'failed' })
    .map(([state, word]) => [affected.reduce((sum, row) => sum + Number(row[state]), 0), word])
    .filter(([total]) => total > 0).map(([total, word]) => counted(total, `${word} job`));
  if (unavailable_partitions && !moves) jobs.push('the jobs of the unreadable partitions');
  return jobs.length === 0 ? '' : `This cancels ${jobs.join(', ')}.` +
    (moves ? ' Those at or after the new offsets start again.' : '');
}

export function jobsPanel(page) {
  const summary = h('div.card');
  const notices = h('div');
  const order = h('p.row');
  let topic, refusal, topics;
  const redrive = writeButton('Send dead jobs back', () => redriveDialog(page.name, topic,
    node.refresh).catch(error => dialog('Send dead jobs back', problem(error))));
  redrive.hidden = true;
  const table = new Table(page, { label: 'Jobs', columns: COLUMNS });

  async function expand(queue, signal) {
    const [jobs] = queue.partitions;
    const mayRedrive = queue.dead_letter_topic &&
      (isAdmin() || jobs && await mayWrite(jobs.topic, signal));
    // This dry run reads no letter, but checks the other rights.
    const body = { dry_run: true, until_offsets: [] };
    if (mayRedrive && !isAdmin()) {
      refusal ??= await call({ method: 'POST', path: path`/groups/${page.name}/redrive`, body })
        .then(() => '', error => error.status === 403 ? error.message : null);
    }
    const config = await call({ path: path`/groups/${page.name}/config` }, signal)
      .catch(() => null);
    return { ...queue, mayRedrive, config };
  }

  function show(queue) {
    topic = queue.dead_letter_topic;
    topics = [...new Set(queue.partitions.map(row => row.topic))];
    const total = number => number === null ? soft('unknown')
      : `${queue.unavailable_partitions ? '≥ ' : ''}${count(number)}`;
    redrive.hidden = !queue.mayRedrive || Boolean(refusal);
    update(summary, facts({
      ...Object.fromEntries(Object.entries(STATES).map(([state, title]) =>
        [title, total(queue[state])])),
      'Awaiting a dead letter': total(queue.archiving),
      'Dead, awaiting a redrive': topic && total(queue.awaiting_redrive),
      'Given up so far': total(queue.dead),
      'Deleted unfinished so far': total(queue.removed),
      'Dead letters': topic ? link(path`/topics/${topic}`, topic) : soft('off'),
    }));
    update(notices, refusal && soft(`You may not send dead jobs back: ${refusal}.`),
      queue.dead_letter_error &&
      h('p.notice.bad', `Dead letters cannot be written: ${queue.dead_letter_error}.`));
    update(order, queue.config && orderLine(page.name, queue.config, node.refresh));
    table.show(queue.partitions, { empty: 'The group has not read a topic that you may read.' });
  }

  const node = panel(page,
    { request: { path: path`/groups/${page.name}/queue` }, expand, show, polls: true },
    h('div.heading', h('h2', 'Jobs'),
      h('div.row', button('Find a job…', () => jobDialog(page.name, topics, node.refresh)),
        redrive)),
    notices, summary, order, table.node);
  return node;
}
