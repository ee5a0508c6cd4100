// SPDX-License-Identifier: Apache-2.0
// The difference between two lists of lines, by their longest common subsequence.

const CELLS_MAX = 4e6; // beyond it, all between the common start and end counts as replaced

function middle(old, fresh) {
  const width = fresh.length + 1;
  const isTooLarge = old.length * fresh.length > CELLS_MAX;
  // common[i * width + j]: how many lines old from i on and fresh from j on share
  const common = new Uint16Array(isTooLarge ? 0 : (old.length + 1) * width);
  const shared = (i, j) => common[i * width + j] ?? 0;
  for (let i = old.length - 1; i >= 0 && !isTooLarge; i--) {
    for (let j = fresh.length - 1; j >= 0; j--) {
      common[i * width + j] = old[i] === fresh[j]
        ? shared(i + 1, j + 1) + 1 : Math.max(shared(i + 1, j), shared(i, j + 1));
    }
  }
  const lines = [];
  for (let i = 0, j = 0; i < old.length || j < fresh.length;) {
    const goes = j === fresh.length || i < old.length && shared(i + 1, j) >= shared(i, j + 1);
    const sign = old[i] === fresh[j] ? ' ' : goes ? '-' : '+';
    lines.push([sign, sign === '+' ? fresh[j] : old[i]]);
    if (sign !== '+') i++;
    if (sign !== '-') j++;
  }
  return lines;
}

/** Each line of both as [sign, text]; the sign is ' ', '-' or '+'. */
export function difference(old, fresh) {
  const most = Math.min(old.length, fresh.length);
  let start = 0, end = 0;
  while (start < most && old[start] === fresh[start]) start++;
  while (end < most - start && old.at(-1 - end) === fresh.at(-1 - end)) end++;
  const same = lines => lines.map(line => [' ', line]);
  const inner = lines => lines.slice(start, lines.length - end);
  return [...same(old.slice(0, start)), ...middle(inner(old), inner(fresh)),
    ...same(old.slice(old.length - end))];
}
