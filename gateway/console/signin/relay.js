// A worker that makes one request to a tenant's identity provider for the console. A worker has the content security
// policy of its own script, so the policy of the console's pages names no tenant's provider.
onmessage = async ({ data: { url, headers, body } }) => {
  try {
    const response = await fetch(url, { method: "POST", headers, body, credentials: "omit", redirect: "error" });
    postMessage({ status: response.status, headers: [...response.headers], body: await response.text() });
  } catch (error) {
    postMessage({ error: error.message });
  }
};
