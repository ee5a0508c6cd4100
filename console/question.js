// SPDX-License-Identifier: Apache-2.0
// The form above a topic's records: conditions, the place to start, and further columns.
import { visible, withoutSigns } from './bytes.js';
import { fill, h } from './dom.js';
import { isTimestamp, moment, readMoment, zone } from './time.js';
import { button, field, input, select } from './widgets.js';

/** The query parameters of the conditions, each with its label and its placeholder. */
const KINDS = {
  contains: ['anywhere', 'Text or key'],
  key: ['as the key', 'Text or key'],
  integer_key: ['as an integer key', 'A Long or Integer: 4711'],
  header: ['as a header', 'NAME=VALUE'],
  where: ['in a field', 'A comparison: total>=200'],
};

export const CONDITIONS = Object.keys(KINDS);

/** Returns a query's conditions as [parameter, text]. A repeated parameter is an array. */
export const conditionsOf = query => CONDITIONS
  .flatMap(kind => [query[kind] ?? []].flat().filter(Boolean).map(text => [kind, text]));

/** Returns the parameters of a query that select records wherever they are. */
export function filterOf({ contains, key, integer_key, header, where, ignore_case, partition }) {
  return { partition, key, integer_key, contains, header, where, ignore_case };
}

function conditionFields(label, submit) {
  const text = input('text', { type: 'search' });
  const title = h('span', label);
  const explain = () => {
    text.placeholder = KINDS[kind.value][1];
  };
  const kind = select('where', Object.entries(KINDS).map(([name, [words]]) => [name, words]), {
    onchange() {
      explain();
      if (text.value) submit();
    },
  });
  explain();
  return {
    text,
    title,
    isKey: () => kind.value.endsWith('key'),
    nodes: [field(title, text), field('Where', kind)],
    read: () => [kind.value, withoutSigns(text.value)],
    /** @param {string[]} condition */
    show([name, value] = [kind.value, '']) {
      [kind.value, text.value] = [name, visible(value)];
      explain();
    },
  };
}

/** `ask(query)` is called with what the form says, and `form.show(query)` fills it in. */
export function questionForm(ask, ...buttons) {
  const submit = () => form.requestSubmit();
  const conditions = [conditionFields('Find', submit)];
  const further = h('div.further');
  const partition = input('partition', { type: 'number', min: 0, placeholder: 'all' });
  const order = select('order', [['', 'newest first'], ['oldest', 'oldest first']],
    { onchange: submit });
  const letters = select('ignore_case', [['', 'exact'], ['true', 'ignored']], { onchange: submit });
  const columns = input('columns', { placeholder: 'customer.name, total' });
  const from = input('from', {
    placeholder: '1200, 08:00, -15m',
    oninput() {
      from.setCustomValidity('');
      order.value = from.value ? 'oldest' : ''; // People who jump want to read on from there.
    },
  });

  function addCondition() {
    const condition = conditionFields('And find', submit);
    conditions.push(condition);
    further.append(...condition.nodes);
    return condition;
  }

  /** One of several keys is enough, whereas all other conditions must hold. */
  function nameConditions() {
    const keys = conditions.filter(each => each.isKey());
    for (const each of conditions.slice(1)) {
      fill(each.title, keys.indexOf(each) > 0 ? 'Or find' : 'And find');
    }
  }

  function onsubmit(event) {
    event.preventDefault();
    const query = {};
    for (const [kind, text] of conditions.map(each => each.read())) {
      if (text) query[kind] = [...query[kind] ?? [], text];
    }
    Object.assign(query, { ignore_case: letters.value, partition: partition.value,
      order: order.value, columns: columns.value.trim() });
    const start = from.value.trim();
    try {
      ask({ ...query, .../^\d*$/.test(start) && !isTimestamp(start) ? { offset: start }
        : { timestamp_ms: readMoment(start) } });
    } catch (error) {
      from.setCustomValidity(/** @type {Error} */ (error).message);
      from.reportValidity();
    }
  }

  const form = h('form.question', { onsubmit, onchange: nameConditions, role: 'search' },
    conditions[0].nodes, further,
    field(`From offset or time (${zone})`, from), field('Partition', partition),
    field('Order', order), field('Case', letters), field('Fields as columns', columns),
    h('div.row', button('Add condition', () => addCondition().text.focus()), h('button', 'Show'),
      buttons));
  form.show = query => {
    const given = conditionsOf(query);
    if (conditions.length !== Math.max(given.length, 1)) {
      conditions.length = 1;
      fill(further);
      given.slice(1).forEach(addCondition);
    }
    for (const [index, condition] of conditions.entries()) condition.show(given[index]);
    nameConditions();
    partition.value = query.partition ?? '';
    order.value = query.order === 'oldest' ? 'oldest' : '';
    letters.value = query.ignore_case === 'true' ? 'true' : '';
    columns.value = query.columns ?? '';
    from.value = /^\d+$/.test(query.timestamp_ms)
      ? moment(Number(query.timestamp_ms)).replace(/\.000$/, '') : query.offset ?? '';
  };
  return form;
}
