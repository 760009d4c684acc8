// Signs in with OAuth and searches, with each version of the client that assistants are built on. The argument is a
// member's session, with which the script consents in place of a browser.
import assert from 'node:assert/strict'
import { Client as Former } from '@modelcontextprotocol/sdk/client/index.js'
import { StreamableHTTPClientTransport as FormerHTTP } from '@modelcontextprotocol/sdk/client/streamableHttp.js'
import { Client, StreamableHTTPClientTransport } from '@modelcontextprotocol/client'

const server = process.env.GRANARY_URL
const address = new URL(server + '/mcp/handbook')
const session = process.argv[2]

function newProvider() {
  const saved = {}
  const redirectUrl = 'http://localhost:9/callback'
  return {
    saved,
    redirectUrl,
    clientMetadata: { client_name: 'Test assistant', redirect_uris: [redirectUrl] },
    clientInformation: () => saved.client,
    saveClientInformation: (client) => void (saved.client = client),
    tokens: () => saved.tokens,
    saveTokens: (tokens) => void (saved.tokens = tokens),
    codeVerifier: () => saved.verifier,
    saveCodeVerifier: (verifier) => void (saved.verifier = verifier),
    discoveryState: () => saved.discovery,
    saveDiscoveryState: (discovery) => void (saved.discovery = discovery),
    async redirectToAuthorization(url) {
      const response = await fetch(server + '/granary.v1.AppService/DecideAuthorization', {
        method: 'POST',
        headers: { Authorization: 'Bearer ' + session, 'Content-Type': 'application/json' },
        body: JSON.stringify({ query: url.search.slice(1), approve: true }),
      })
      saved.callback = new URL((await response.json()).redirectUrl).searchParams
    },
  }
}

async function use(name, AnyClient, Transport, finishWith) {
  const authProvider = newProvider()
  const newClient = () => new AnyClient({ name: 'test', version: '1' })

  const first = new Transport(address, { authProvider })
  await assert.rejects(newClient().connect(first))
  await first.finishAuth(finishWith(authProvider.saved.callback))

  // A rejected access token makes the client use its refresh token.
  const issued = authProvider.saved.tokens
  authProvider.saved.tokens = { ...issued, access_token: 'expired' }
  const client = newClient()
  await client.connect(new Transport(address, { authProvider }))
  assert.notEqual(authProvider.saved.tokens.refresh_token, issued.refresh_token)

  const found = await client.callTool({ name: 'search', arguments: { query: 'when is the signing key rotated?' } })
  const [best] = JSON.parse(found.content[0].text).results
  console.log(name, best.title, best.text)
  await client.close()
}

await use('sdk', Former, FormerHTTP, (callback) => callback.get('code'))
await use('client', Client, StreamableHTTPClientTransport, (callback) => callback)
