// SPDX-License-Identifier: Apache-2.0
// The one time zone in which every table, field and plot shows and reads times.
import { readSpan } from './format.js';

const ZONE = 'esker-zone';
const LOCAL = Intl.DateTimeFormat().resolvedOptions().timeZone;

export const zones = [...new Set([LOCAL, 'UTC'])];
export let zone = localStorage.getItem(ZONE) === 'UTC' ? 'UTC' : LOCAL;

export function setZone(name) {
  zone = name;
  localStorage.setItem(ZONE, name);
}

/** "2026-12-24 08:00:00.000". Producers may send any number; what is no date stays a number.
 * The hour that is repeated when daylight saving ends has the zone's offset, such as +0100. */
export function moment(ms) {
  if (ms < 0 || ms > 2.5e14) return ms === -1 ? 'no time' : `${ms} ms`;
  const shift = zone === 'UTC' ? 0 : new Date(ms).getTimezoneOffset() * 60000;
  const text = new Date(ms - shift).toISOString().slice(0, -1);
  const isRepeated = zone !== 'UTC' && Date.parse(text) !== ms;
  return text.replace('T', ' ') + (isRepeated ? new Date(ms).toTimeString().slice(12, 17) : '');
}

export const second = ms => moment(ms).slice(0, 19);
export const clock = ms => moment(ms).slice(11, 19);

const MOMENT =
  /^(\d{4}-\d\d-\d\d)?[ T]?(\d\d?:\d\d(?::\d\d(?:\.\d+)?)?)? ?(Z|[+-]\d\d(?::?\d\d)?)?$/;

/** Milliseconds from the year 2001 to 2065. No offset grows that large. */
export const isTimestamp = text => /^[12]\d{12}$/.test(text);

/** Milliseconds of "2026-12-24 08:00", "8:00" (today), "-15m" or a timestamp; else it throws. */
export function readMoment(text) {
  if (isTimestamp(text)) return Number(text);
  const ago = text[0] === '-' ? readSpan(text.slice(1)) : null;
  if (ago !== null) return Math.max(0, Date.now() - Number(ago));
  const [all, day = moment(Date.now()).slice(0, 10), time = '00:00', own] = MOMENT.exec(text) ?? [];
  const shift = own?.replace(/(\d\d):?(.*)/, (_, hours, rest) => `${hours}:${rest || '00'}`);
  const ms = Date.parse(
    `${day}T${time.replace(/^\d:/, '0$&')}${shift ?? (zone === 'UTC' ? 'Z' : '')}`);
  if (/^\d/.test(all) && ms >= 0 && new Date(day).toISOString().startsWith(day)) return ms;
  throw new Error(`“${text}” is not a time. Write 2026-12-24 08:00, 08:00 or -15m.`);
}
