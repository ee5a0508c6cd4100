// SPDX-License-Identifier: Apache-2.0
// #/topics/T: the records. The address holds the question, in the words of the API.
import { path, queryText, unconfirmed } from './api.js';
import { glimpse, partOf, visible } from './bytes.js';
import { fill, h, update } from './dom.js';
import { downloadDialog } from './download.js';
import { Feed, isRecord, placeOf } from './feed.js';
import { count, counted, ranges, rate, size } from './format.js';
import { unavailableNotice } from './health.js';
import { parseExactly, stringify } from './json.js';
import { settledLetters } from './letters.js';
import { LOADING_MS, Trends, panel } from './panel.js';
import { conditionsOf, filterOf, questionForm } from './question.js';
import { recordDrawer } from './record.js';
import { Table } from './table.js';
import { moment, zone } from './time.js';
import { topicHead, topicSummary } from './topics.js';
import { transactionNames } from './transactions.js';
import { badge, button, curlBox, link, problem, soft } from './widgets.js';

const DRAW_MS = 250; // while following
const COLUMNS_MAX = 8;
const COLUMN_PREVIEW_BYTES = 65536; // A field can only be read from a value that is not cut.

/** Puts a note wherever offsets are missing between two records of a partition. */
function withGaps(records) {
  const last = new Map();
  return records.flatMap(record => {
    if (!isRecord(record)) {
      last.clear(); // The note explains the gaps.
      return [record];
    }
    const other = last.get(record.partition) ?? record.offset;
    const [low, high] = [Math.min(other, record.offset) + 1, Math.max(other, record.offset) - 1];
    last.set(record.partition, record.offset);
    const which = low === high ? `offset ${low}` : `offsets ${low}–${high}`;
    const note = `partition ${record.partition}: ${which} removed, aborted or transaction markers`;
    return low > high ? [record] : [{ note }, record];
  });
}

const parsedValues = new WeakMap();

/** As in a search, a name applies to each element of an array, and finds Protobuf's JSON name. */
function fieldAt(value, step) {
  if (Array.isArray(value) && !/^\d+$/.test(step)) {
    const found = value.map(each => fieldAt(each, step)).filter(each => each !== undefined);
    return found.length ? found : undefined;
  }
  const name = [step, step.replace(/_(.)/g, (_, letter) => letter.toUpperCase())]
    .find(each => value instanceof Object && Object.hasOwn(value, each));
  return name && value[name];
}

/** A column that shows one field of the JSON or decoded value, such as lines.0.price. */
function fieldColumn(name) {
  const steps = name.replace(/\[(\d+)]/g, '.$1').split('.').filter(Boolean);
  function cell(record) {
    try {
      if (!parsedValues.has(record)) parsedValues.set(record, parseExactly(record.value));
    } catch {
      return record.value_bytes > COLUMN_PREVIEW_BYTES && soft('too large');
    }
    const found = steps.reduce(fieldAt, parsedValues.get(record));
    return found !== undefined &&
      h('code', visible((typeof found === 'string' ? found : stringify(found)).slice(0, 300)));
  }
  return { title: name, kind: 'line', cell };
}

const columnsOf = query =>
  String(query.columns ?? '').split(/\s*,\s*/).filter(Boolean).slice(0, COLUMNS_MAX);

function recordTable(page, isSettled) {
  const shown = name => record => {
    const part = partOf(record, name);
    return [part.violation && [badge('bad', 'does not fit'), ' '],
      glimpse(part, { found: [page.query.contains].flat()[0], mayBeInteger: name === 'key' })];
  };
  const address = record => path`/topics/${page.name}/` + placeOf(record) + queryText(page.query);
  const time = ms => {
    const [, day, rest] = /^(\d+-\S+ )?(.*)/.exec(moment(ms));
    return [h('span.minor', day), rest];
  };
  return new Table(page, {
    label: 'Records',
    keyOf: placeOf,
    isDense: true,
    columns: [
      { title: `Time (${zone})`, kind: 'bare', width: 13.5,
        cell: record => link(address(record), time(record.timestamp_ms)) },
      { title: 'Partition', kind: 'number bare slash', width: 6.2, field: 'partition' },
      { title: 'Offset', kind: 'number bare', width: 7.5, field: 'offset' },
      { title: 'Key', kind: 'bare', width: 12, cell: shown('key') },
      ...columnsOf(page.query).map(fieldColumn),
      { title: 'Value', kind: 'main', cell: record =>
        [isSettled(record) && [badge('warn', 'sent or discarded'), ' '], shown('value')(record)] },
      { title: 'Size', kind: 'number minor', width: 6, cell: record => size(record.size_bytes) },
    ],
  });
}

class RecordsView {
  summary = h('span.soft.minor');
  trouble = h('div.stack');
  blocked = h('div');
  blockedNumbers = '';
  progress = h('div.row.progress');
  outcome = h('span.unseen', { role: 'status' });
  list = h('div');
  more = h('div.row');
  curl = curlBox();
  follower = button('Follow', () => this.toggleFollow());
  saver = button('Download…', () => this.download());
  form = questionForm(query => this.ask(query), this.follower);

  constructor(page) {
    this.page = page;
    this.place = path`/topics/${page.name}`;
    // Rows hold still for whoever is about to open one.
    for (const type of ['focusin', 'pointerdown']) {
      this.list.addEventListener(type, () => this.table.total && this.pause(true));
    }
    const timer = setInterval(() => this.isFollowing && !document.hidden && this.draw(), DRAW_MS);
    page.signal.addEventListener('abort', () => {
      clearInterval(timer);
      this.feed.stop();
    });
  }

  get isFollowing() {
    return Boolean(this.page.query.follow);
  }

  get isSearch() {
    return conditionsOf(this.page.query).length > 0;
  }

  ask(query) {
    if (this.isFollowing && !query.order && !query.offset && !query.timestamp_ms) query.follow = 1;
    if (queryText(query) === this.question) this.load();
    else this.page.go(this.place, query);
  }

  toggleFollow() {
    const { query } = this.page;
    this.page.go(this.place,
      { ...filterOf(query), columns: query.columns, follow: this.isFollowing ? null : 1 });
  }

  download() {
    const { feed, page: { name } } = this;
    if (!this.isFollowing) feed.stop(); // so that the rest begins where the list ends
    this.draw();
    const listed = this.drawn ?? [];
    const lacking = [feed.unavailable.length > 0 && `partition ${ranges(feed.unavailable)}`,
      !listed.every(isRecord) && 'the records of a gap'].filter(Boolean).join(' and ');
    const { follow, columns, ...query } = this.page.query;
    async function* all(signal) {
      if (!follow && !lacking) yield listed;
      yield* (follow || lacking ? new Feed(name, query) : feed).rest(signal);
    }
    downloadDialog(name, { listed: listed.filter(isRecord), lacking,
      all: (follow || lacking || !feed.isComplete) && all, prefersAll: !follow });
  }

  pause(isPaused) {
    this.pausedAt = isPaused && this.isFollowing ? this.pausedAt ?? this.feed.arrived : null;
  }

  produced() {
    if (!this.isFollowing) this.load();
  }

  followAddress() {
    const { page } = this;
    if (queryText(page.query) !== this.question) this.load();
    this.drawer?.remove();
    if (this.opened && !page.rest) this.table.focus(this.opened);
    this.opened = page.rest;
    this.drawer = page.rest && recordDrawer(page, {
      closed: () => page.go(this.place, page.query),
      produced: () => this.produced(),
    });
  }

  load() {
    const { follow, columns, ...query } = this.page.query;
    this.question = queryText(this.page.query);
    this.form.show(this.page.query);
    if (!this.table || columns !== this.columns) {
      this.table = recordTable(this.page, record => this.settled?.has(placeOf(record)));
      this.columns = columns;
      fill(this.list, this.table.node);
    }
    if (columns) query.preview_bytes = COLUMN_PREVIEW_BYTES;
    this.follower.setAttribute('aria-pressed', this.isFollowing);
    this.pausedAt = null;
    this.arrivals = new Trends(5000 / DRAW_MS);
    this.feed?.stop();
    this.feed = new Feed(this.page.name, query, () => follow || this.draw());
    this.saver.disabled = true;
    this.curl.show(follow ? this.feed.tailRequest : this.feed.request);
    if (follow) this.feed.follow();
    else this.scan();
    // The panel is not in the page, because the feed meets the same trouble and tells it.
    if (this.totals) this.totals.refresh();
    this.totals ??= panel(this.page, {
      request: { path: `${this.place}/partitions`, query: { count: 0 } },
      polls: true,
      refused: () => {
        this.drawer?.close();
        this.load();
      },
      show: ({ topic, open_transactions }) => {
        update(this.summary, topicSummary(topic));
        this.showBlocked(open_transactions ?? []);
        this.markLetters();
      },
    });
  }

  async markLetters() {
    const { name, signal } = this.page;
    this.settled = await settledLetters(name, this.feed.records ?? [], signal).catch(() => null);
    this.table.draw();
  }

  showBlocked(open) {
    const { partition } = this.page.query;
    const numbers = open.map(each => each.partition)
      .filter(number => !partition || number === Number(partition));
    if (String(numbers) === this.blockedNumbers) return;
    this.blockedNumbers = String(numbers);
    this.isBlocked = numbers.length > 0;
    fill(this.blocked, this.isBlocked && h('p.soft',
      `An open transaction hides the newest records: partition ${ranges(numbers)}. `,
      transactionNames(this.page, numbers)));
    if (!this.drawn?.length) this.drawn = null; // the text of an empty table depends on it
    this.draw();
  }

  scan() {
    this.isSlow = false;
    clearTimeout(this.slowTimer);
    this.slowTimer = setTimeout(() => {
      this.isSlow = true;
      this.draw();
    }, LOADING_MS);
    this.feed.scan().then(() => this.markLetters());
  }

  draw() {
    const { feed } = this;
    const retry = () => this.isFollowing ? feed.follow() : this.scan();
    update(this.trouble, feed.error && problem(feed.error, retry),
      unavailableNotice(feed.unavailable, !this.isFollowing && (() => this.load())));
    this.saver.disabled = !feed.records;
    if (!feed.records && feed.isBusy && !this.isSlow) return;
    this.table.node.classList.toggle('stale', !feed.records);
    // Its rows answer an earlier question, or the user may no longer see them.
    this.table.node.hidden = [400, 403].includes(feed.error?.status);
    if (feed.records && feed.records !== this.drawn && this.pausedAt === null) {
      this.drawn = feed.records;
      const leavesOut = this.isSearch || this.page.query.timestamp_ms;
      this.table.show(leavesOut ? feed.records : withGaps(feed.records), { empty: this.empty() });
    }
    update(this.progress, this.isFollowing ? this.followProgress() : this.scanProgress());
    update(this.outcome, this.isFollowing ? 'Following' : !feed.isBusy && this.tally());
    update(this.more, !this.isFollowing && !feed.isComplete && feed.records &&
      button(this.isSearch ? 'Continue search' : 'Show more', () => this.scan()));
  }

  empty() {
    if (this.isFollowing) return 'Waiting for records.';
    if (!this.feed.isComplete) return 'No match so far.';
    const { contains, ...others } = this.page.query;
    if (!others.where && typeof contains === 'string' && /^[^=<>]+[=<>]/.test(contains)) {
      return [h('p', 'No record contains this text.'),
        button('Compare the field instead', () => this.ask({ ...others, where: contains }))];
    }
    const { key, ...rest } = others;
    if (/^-?\d+$/.test(key ?? contains) && !(key && contains) && !others.integer_key &&
      !this.feed.unavailable.length && !unconfirmed.size) {
      return [h('p', 'Nothing found as text.'),
        button('Find it as an integer key',
          () => this.ask({ ...rest, integer_key: key ?? contains }))];
    }
    if (this.feed.unavailable.length) return 'Nothing found in the readable partitions.';
    if (unconfirmed.size) return 'Nothing found, but no leader has confirmed that.';
    if (others.where) return 'Nothing found. Names and values are case-sensitive.';
    if (this.isBlocked && !this.isSearch) return 'There are no committed records here.';
    if (this.isSearch && others.ignore_case) return 'Nothing found. Try a shorter text.';
    return this.isSearch ? 'Nothing found. The search is case-sensitive. Try a shorter text.'
      : this.question ? 'There are no records here. Try another offset or time.'
        : 'There are no records yet. Produce one, or press Follow to wait for them.';
  }

  tally() {
    const { records, scanned, remaining, isComplete } = this.feed;
    if (!records) return '';
    const found = counted(records.length, 'record');
    return this.isSearch
      ? `${found} found · scanned ${count(scanned)} of ${counted(scanned + remaining, 'offset')}`
      : isComplete ? found : `${found} · at most ${count(remaining)} more`;
  }

  scanProgress() {
    const { feed } = this;
    const stop = () => {
      feed.stop();
      this.draw();
    };
    return [soft(this.tally() || feed.isBusy && 'Loading…'), feed.isBusy && this.isSlow && [
      h('progress', { max: feed.scanned + feed.remaining || 1, value: feed.scanned,
        'aria-label': 'Scanned' }),
      button('Stop', stop, 'small')]];
  }

  followProgress() {
    const { arrived, dropped, error, records, isBusy } = this.feed;
    const isPaused = this.pausedAt !== null;
    return [
      button(isPaused ? 'Resume' : 'Pause', () => this.pause(!isPaused), 'small'),
      error || !records ? badge('warn', 'Connecting')
        : isPaused ? badge('warn', `Paused, ${count(arrived - this.pausedAt)} new`)
          : badge('good', 'Live'),
      soft(`${rate(this.arrivals.note('', arrived).perSecond)} · ${count(arrived)} arrived · ` +
        `${count(dropped)} dropped from this list`, isBusy && ' · searching older records…'),
    ];
  }
}

export function recordsPage(page) {
  const view = new RecordsView(page);
  page.onaddress = () => view.followAddress();
  view.followAddress();
  return [
    topicHead(page, '',
      { summary: [view.summary, view.saver], produced: () => view.produced() }),
    view.form, view.trouble, view.blocked, view.progress, view.outcome, view.list, view.more,
    view.curl,
  ];
}
