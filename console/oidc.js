// SPDX-License-Identifier: Apache-2.0
// Gets tokens from the OIDC provider, by the authorization code flow with PKCE (RFC 7636).
import { provider } from './provider.js';

const ATTEMPT = 'esker-attempt';
const redirect_uri = location.origin + location.pathname;

const base64url = bytes => btoa(String.fromCharCode(...new Uint8Array(bytes)))
  .replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');
const random = () => base64url(crypto.getRandomValues(new Uint8Array(32)));

function askProvider(grant) {
  const worker = new Worker(new URL('oidc_worker.js', import.meta.url), { type: 'module' });
  return new Promise((resolve, reject) => {
    worker.onmessage = ({ data }) => data.error ? reject(data.error) : resolve(data.answer);
    worker.onerror = () => reject(new Error('The broker does not answer.'));
    worker.postMessage(grant);
  }).finally(() => worker.terminate());
}

/** Returns null unless the token is a JWT. */
function claimsOf(token) {
  try {
    const text = atob(token.split('.')[1].replaceAll('-', '+').replaceAll('_', '/'));
    return JSON.parse(new TextDecoder().decode(Uint8Array.from(text, each => each.charCodeAt())));
  } catch {
    return null;
  }
}

/** Returns how long a JWT lasts. This clock may be wrong, so it can only shorten the lifetime. */
function lifetimeS(jwt) {
  const { exp, iat } = claimsOf(jwt);
  return Math.min(...[exp - iat, exp - Date.now() / 1000].filter(seconds => seconds > 0));
}

const isForBroker = jwt => provider.audiences.split(',').some(audience =>
  [claimsOf(jwt)[provider.audience_claim]].flat().includes(audience.trim()));

async function credentialsFor(grant) {
  const tokens = await askProvider(grant);
  // An access token may be opaque, or meant for the provider alone, as those of Okta's org server
  // are. If no token names the broker, the broker's refusal says so.
  const jwts = [tokens.access_token, tokens.id_token].filter(claimsOf);
  const secret = jwts.find(isForBroker) ?? jwts[0];
  if (!secret) throw new Error('The provider sent no JWT. Check --oidc-console-scope.');
  // `expires_in` is the lifetime of the access token only.
  const statedS = secret === tokens.access_token && tokens.expires_in || Infinity;
  const leftS = Math.min(lifetimeS(secret), statedS);
  return {
    secret,
    refreshToken: tokens.refresh_token ?? grant.refresh_token,
    renewAtMs: Date.now() + (leftS < Infinity ? leftS : 300) * 1000 * 0.75,
  };
}

export const renewed = ({ refreshToken }) =>
  credentialsFor({ grant_type: 'refresh_token', refresh_token: refreshToken });

/** With `asksAgain`, the provider asks for a login even if it has a session. */
export async function goToProvider(asksAgain) {
  if (!isSecureContext) throw new Error('Open the console over HTTPS to sign in this way.');
  const url = new URL((await askProvider(null)).authorization_endpoint);
  const attempt = { state: random(), verifier: random(), hash: location.hash };
  const digest = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(attempt.verifier));
  Object.entries({
    response_type: 'code', client_id: provider.client, scope: provider.scope, redirect_uri,
    state: attempt.state, code_challenge: base64url(digest), code_challenge_method: 'S256',
    ...asksAgain && { prompt: 'login' },
  }).forEach(([name, value]) => url.searchParams.set(name, value));
  sessionStorage.setItem(ATTEMPT, JSON.stringify(attempt));
  location.assign(url);
}

/** Returns credentials if the provider has just redirected to this page, and otherwise null. */
export async function returnFromProvider() {
  const { state, code, iss, error, error_description } =
    Object.fromEntries(new URLSearchParams(location.search));
  if (!provider || !(code || error)) return null;
  const attempt = JSON.parse(sessionStorage.getItem(ATTEMPT));
  sessionStorage.removeItem(ATTEMPT);
  history.replaceState(null, '', redirect_uri + (attempt?.hash ?? ''));
  if (!attempt || state !== attempt.state || iss && iss !== provider.issuer) {
    throw new Error('This sign-in was not started in this tab. Sign in again.');
  }
  if (error) throw new Error(`The provider refused the sign-in: ${error_description ?? error}`);
  return credentialsFor(
    { grant_type: 'authorization_code', code, redirect_uri, code_verifier: attempt.verifier });
}
