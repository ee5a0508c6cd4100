// SPDX-License-Identifier: Apache-2.0
// Finding and cancelling one job of a queue, and the order in which a queue runs its jobs.
import { isAdmin, path } from './api.js';
import { fill, h } from './dom.js';
import { actionDialog, actionForm, dialog } from './forms.js';
import { second } from './time.js';
import { facts, field, input, select, writeButton } from './widgets.js';

/** @typedef {{state: string, attempts: ?number, next_attempt_ms: ?number}} Job */

/** @type {(group: string, topics: string[], changed: () => void) => void} */
export function jobDialog(group, topics, changed) {
  const result = h('div.stack', { role: 'status' });
  const clear = () => fill(result);
  let asked = '';
  const number = { type: 'number', min: 0, required: true };
  /** @type {(values: Record<string, string>) => {path: string}} */
  const requestOf = ({ topic, partition, offset }) =>
    ({ path: path`/groups/${group}/jobs/${topic}/${partition}/${offset}` });

  /** @param {Job} job */
  function show({ state, attempts, next_attempt_ms: next }) {
    const request = { ...requestOf(form.values()), method: 'DELETE' };
    if (request.path !== asked) return; // The fields were changed meanwhile.
    fill(result, facts({ State: state, Attempts: attempts, Due: next && second(next) }),
      ['delayed', 'waiting'].includes(state) && actionForm({
        label: 'Cancel this job',
        kind: 'danger',
        request: () => request,
        done() {
          fill(result, 'The job is cancelled.');
          changed();
        },
      }));
  }

  const form = actionForm({
    fields: h('div.fields', { oninput: clear }, field('Topic', select('topic', topics)),
      field('Partition', input('partition', { ...number, value: 0 })),
      field('Offset', input('offset', number))),
    label: 'Find',
    /** @param {Record<string, string>} values */
    check(values) {
      asked = requestOf(values).path;
      clear();
    },
    request: requestOf,
    done: show,
  });
  dialog(`A job of ${group}`, h('div.stack', form, result));
}

/** @type {(group: string, config: Record<string, string>, changed: () => void) => unknown[]} */
export function orderLine(group, config, changed) {
  const isOrdered = config['share.ordered']?.toLowerCase() === 'true';
  const label = isOrdered ? 'Turn order off' : 'Turn order on';
  const change = () => actionDialog(label, {
    fields: h('p', 'With order, a partition runs one job at a time, and waits for its retries.'),
    label: 'Save',
    request: () => ({ method: 'PUT', path: path`/groups/${group}/config`,
      body: { 'share.ordered': !isOrdered } }),
    done: changed,
  });
  return [`The jobs of a key run in ${isOrdered ? '' : 'no fixed '}order.`,
    isAdmin() && writeButton(`${label}…`, change, 'small')];
}
