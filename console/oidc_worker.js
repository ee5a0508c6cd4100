// SPDX-License-Identifier: Apache-2.0
// The only code that may connect to another host than the broker. It answers one message, and takes
// no address from the page. For a grant it returns tokens, and otherwise the provider's endpoints.
import { provider } from './provider.js';

async function fetchJson(url, options) {
  const response = await fetch(url, { ...options, signal: AbortSignal.timeout(15000) })
    .catch(() => {
      throw new Error(`${url} does not answer, or does not allow the origin ${location.origin}.`);
    });
  const answer = await response.json().catch(() => null);
  if (response.ok && answer) return answer;
  throw new Error('The provider refused the request: ' +
    (answer?.error_description ?? answer?.error ?? `status ${response.status} from ${url}`));
}

async function serve(grant) {
  const endpoints =
    await fetchJson(provider.issuer.replace(/\/$/, '') + '/.well-known/openid-configuration');
  if (endpoints.issuer !== provider.issuer) {
    throw new Error(`The provider's issuer is ${endpoints.issuer}, which is not --oidc-issuer.`);
  }
  if (!grant) return endpoints;
  const body = new URLSearchParams({ ...grant, client_id: provider.client });
  return fetchJson(endpoints.token_endpoint, { method: 'POST', body });
}

onmessage = ({ data }) =>
  serve(data).then(answer => postMessage({ answer }), error => postMessage({ error }));
