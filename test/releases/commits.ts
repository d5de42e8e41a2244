/** The last commit of each release, oldest first. */
export const RELEASE_COMMITS = {
  '0.1.0': '656dbbecca0fe616f276b99352f85c70aedc76f0',
  '0.2.0': '5e611f96b6cb4cfaecaacb61b58ff427d313b292',
  '0.3.0': '3f1abddae289c55c9d6c7ef72053b64e5ae4cf71',
  '0.4.0': 'f2d30551b737093e711d631bddcd8e818ff81304',
  '0.5.0': '275027642b51f3c89385c76b94976607cc560fb5',
  '0.6.0': 'd8863e79a88b3a2ec6f7cf5dee0809eefabcca22',
  '0.7.0': '70b38730f0dc4e534754aad39ef7a614e83615ce',
} as const;
