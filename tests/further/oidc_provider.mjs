// SPDX-License-Identifier: Apache-2.0
// Runs npm's oidc-provider on loopback. It prints its issuer, reads the console's address from
// standard input, and prints the type of each grant. The scope "broker" gives a JWT as the access
// token, and any other scope gives an opaque one.
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import Provider from 'oidc-provider';

let serve = (request, response) => response.writeHead(503).end();
const server = createServer((...both) => serve(...both)).listen(0, '127.0.0.1');
await once(server, 'listening');
const issuer = `http://127.0.0.1:${server.address().port}`;
console.log(issuer);
const address = String(await once(process.stdin, 'data')).trim();
const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });

console.info = () => {};
const provider = new Provider(issuer, {
  clients: [{
    client_id: 'console',
    token_endpoint_auth_method: 'none',
    grant_types: ['authorization_code', 'refresh_token'],
    redirect_uris: [address],
  }],
  jwks: { keys: [privateKey.export({ format: 'jwk' })] },
  pkce: { required: () => true },
  clientBasedCORS: (context, origin) => origin === new URL(address).origin,
  issueRefreshToken: () => true,
  ttl: { AccessToken: 3600, IdToken: 300 },
  extraTokenClaims: () => ({ groups: ['platform'] }),
  features: {
    resourceIndicators: {
      defaultResource: ({ oidc }) =>
        oidc.params.scope?.includes('broker') ? 'urn:esker' : undefined,
      useGrantedResource: () => true,
      getResourceServerInfo: () =>
        ({ scope: 'broker', audience: 'esker', accessTokenFormat: 'jwt' }),
    },
  },
});
// The login pages would load a font from another host.
provider.use(async (context, next) => {
  await next();
  if (typeof context.body !== 'string') return;
  context.body = context.body.replace(/@import url.*?\);/, '');
});
provider.on('grant.success', ({ oidc }) => console.log(oidc.params.grant_type));
serve = provider.callback();
console.log('ready');
