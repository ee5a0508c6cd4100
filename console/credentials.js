// SPDX-License-Identifier: Apache-2.0
// What this tab presents to the broker: {secret}, which is a key or a token. A token of the OIDC
// provider may come with {refreshToken, renewAtMs}. A password is never kept.
import { renewed } from './oidc.js';

const NAME = 'esker-credentials';
const RETRY_MS = 10000;
let renewal = null;

const stored = () => JSON.parse(sessionStorage.getItem(NAME));
export const hasCredentials = () => stored() !== null;
export const setCredentials = value => sessionStorage.setItem(NAME, JSON.stringify(value));
export const forgetCredentials = () => sessionStorage.removeItem(NAME);

async function renew(old) {
  // After a failure, the old token is used until the broker refuses it.
  const next = await renewed(old).catch(() => ({ ...old, renewAtMs: Date.now() + RETRY_MS }));
  if (stored()?.secret === old.secret) setCredentials(next); // unless the user has signed out
  renewal = null;
}

/** Requests share one renewal, because a provider may accept a refresh token only once. */
export async function credentialHeaders() {
  const old = stored();
  if (old?.refreshToken && Date.now() >= old.renewAtMs) await (renewal ??= renew(old));
  return hasCredentials() ? { 'X-Es-Key': stored().secret } : {};
}
