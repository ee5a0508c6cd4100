// SPDX-License-Identifier: Apache-2.0
// Numbers, sizes and durations as people read and write them.

const SIZES = { B: 1, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30, TiB: 2 ** 40, PiB: 2 ** 50 };
const DURATIONS = { ms: 1, s: 1e3, min: 6e4, h: 36e5, d: 864e5 };

const whole = new Intl.NumberFormat('en');
const rough = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 });

function scaled(amount, units) {
  const all = Object.entries(units);
  const [unit, factor] = all.findLast(([, least]) => amount >= least) ?? all[0];
  return `${rough.format(Number(amount) / factor)} ${unit}`;
}

export const count = amount => whole.format(amount);
export const counted = (amount, noun) => `${count(amount)} ${noun}${amount === 1 ? '' : 's'}`;
export const size = bytes => scaled(bytes, SIZES);
export const byteRate = bytes => `${size(bytes)}/s`;
export const partitionName = ({ topic, partition }) => `${topic} / ${partition}`;
export const rate = perSecond => perSecond == null ? '–' : `${rough.format(perSecond)}/s`;

/** From a minute on, in two whole units: "1 min 16 s". */
export function duration(amount) {
  const ms = Number(amount);
  if (ms < DURATIONS.min) return scaled(ms, DURATIONS);
  const [[minor, step], [major, factor]] =
    Object.entries(DURATIONS).filter(([, least]) => ms >= least).slice(-2);
  const rest = Math.floor(ms % factor / step);
  return `${count(Math.floor(ms / factor))} ${major}${rest ? ` ${rest} ${minor}` : ''}`;
}

/** "1.5 GiB" or "4096" as an exact BigInt; null when it is neither. */
function readAmount(text, units) {
  const [, digits, fraction = '', unit] = /^(\d+)(?:\.(\d+))?\s*([a-z]*)$/i.exec(text.trim()) ?? [];
  const name = Object.keys(units).find(each => each.toLowerCase() === unit?.toLowerCase());
  const factor = unit === '' && !fraction ? 1 : units[name];
  return factor
    ? BigInt(digits + fraction) * BigInt(factor) / 10n ** BigInt(fraction.length) : null;
}

export const readSize = text => readAmount(text, { ...SIZES, kB: 1e3, MB: 1e6, GB: 1e9, TB: 1e12 });
const SPELT_DURATIONS = { m: 6e4, minutes: 6e4, hour: 36e5, hours: 36e5, day: 864e5, days: 864e5 };

/** A capital M could mean months, so it is no unit. */
export const readDuration = text =>
  /\d\s*M\s*$/.test(text) ? null : readAmount(text, { ...DURATIONS, ...SPELT_DURATIONS });

/** As readDuration, but a bare number is null too, because a form names no unit for it. */
export const readSpan = text => /[a-z]\s*$/i.test(text) ? readDuration(text) : null;

/** The ascending numbers 0, 1, 2, 5 as "0–2, 5". */
export function ranges(numbers) {
  const runs = [];
  for (const number of numbers) {
    if (runs.at(-1)?.[1] === number - 1) runs.at(-1)[1] = number;
    else runs.push([number, number]);
  }
  return runs.map(([first, last]) => first === last ? first : `${first}–${last}`).join(', ');
}
