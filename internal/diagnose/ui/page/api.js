// Requests to the cluster, through proa.

export class APIError extends Error {
  constructor(code, status) {
    super(status.message || `HTTP status ${code}`);
    this.code = code;
    this.causes = status.details?.causes ?? [];
  }
}

// The browser aborts requests when a network interface of the host changes, as at every pod start. Reads are safe to retry.
async function fetchWithRetries(path, options) {
  for (let attempt = 1; ; attempt++) {
    try {
      return await fetch(path, options);
    } catch (error) {
      if (!(error instanceof TypeError) || options?.method || attempt === 4) throw error;
      await new Promise((resolve) => setTimeout(resolve, 200));
    }
  }
}

export async function request(path, options) {
  const response = await fetchWithRetries(path, options);
  if (response.ok) return response;
  const body = await response.text();
  let status = { message: body.trim() };
  try {
    status = JSON.parse(body);
  } catch { /* it is text already */ }
  throw new APIError(response.status, status);
}

export const json = async (path, options) => (await request(path, options)).json();

const groups = {
  nodes: 'api/v1', pods: 'api/v1', events: 'api/v1', services: 'api/v1', persistentvolumeclaims: 'api/v1',
  ingresses: 'apis/networking.k8s.io/v1',
  deployments: 'apis/apps/v1', statefulsets: 'apis/apps/v1', daemonsets: 'apis/apps/v1', replicasets: 'apis/apps/v1',
  jobs: 'apis/batch/v1', cronjobs: 'apis/batch/v1',
};

// url returns the address of an object, or of a resource if there is no name.
export function url(resource, namespace, name) {
  const parts = ['api', groups[resource]];
  if (namespace) parts.push('namespaces', namespace);
  parts.push(resource);
  if (name) parts.push(name);
  return parts.join('/');
}

export const why = (namespace, name, options) => json('why?' + new URLSearchParams({ namespace, name }), options);

// events returns the events of an object, the newest first.
export async function events(namespace, name, uid, options) {
  const query = new URLSearchParams({ fieldSelector: `involvedObject.name=${name}`, limit: 500 });
  const list = await json(`${url('events', namespace || 'default')}?${query}`, options);
  const at = (e) => e.series?.lastObservedTime ?? e.lastTimestamp ?? e.eventTime ?? e.metadata.creationTimestamp;
  return list.items
    .filter((e) => !uid || e.involvedObject.uid === uid || e.involvedObject.kind === 'Node')
    .map((e) => ({ at: at(e), bad: e.type === 'Warning', reason: e.reason, message: e.message, times: e.series?.count ?? e.count ?? 1 }))
    .sort((a, b) => new Date(b.at) - new Date(a.at));
}
