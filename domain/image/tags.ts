/** Image tag with the id of the bake (image build) that produced it. Images of every release have this tag. */
export const BAKE_TAG = 'zonewright:bake';
/** Image tag with the zonewright release of the agents in the image. Images of 0.1.0 and 0.2.0 lack it. */
export const RELEASE_TAG = 'zonewright:release';
/** Image tag that lists the agents in the image. They vary by release and by the features that the zone needs. */
export const AGENTS_TAG = 'zonewright:agents';
/** Image tag with the Kubernetes minor version, such as `1.36`. */
export const KUBERNETES_TAG = 'zonewright:kubernetes';
/** Image tag with the full Kubernetes version, such as `1.36.3`. */
export const KUBERNETES_PATCH_TAG = 'zonewright:kubernetes-patch';
/** Image tag with the etcd minor version, such as `3.7`. */
export const ETCD_TAG = 'zonewright:etcd';
/** Image tag with `securityUpdates` of the bake's inputs. */
export const SECURITY_UPDATES_TAG = 'zonewright:security-updates';
/** Image tag that is `true` if the image's directors can encrypt Secrets. */
export const ENCRYPTION_TAG = 'zonewright:encrypts-secrets';
/** Image tag that is `true` if the image supports `kubernetes.hardened` and `signIn.apiServer`. */
export const HARDENING_TAG = 'zonewright:supports-hardening';
