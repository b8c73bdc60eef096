/**
 * The environment for a process of the lab that never uses TLS. Many CI runners set NODE_EXTRA_CA_CERTS to all of the
 * system's certificates. Node.js 20 parses them at every start, which takes twice as long as the rest of its start.
 */
export function withoutExtraCertificates(environment: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const { NODE_EXTRA_CA_CERTS: _certificates, ...rest } = environment;
  return rest;
}
