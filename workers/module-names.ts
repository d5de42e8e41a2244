import type { BundleOptions } from '@temporalio/worker';
import { portableModuleName } from '../bin/installation.ts';

type WebpackConfig = Parameters<NonNullable<BundleOptions['webpackConfigHook']>>[0];

/**
 * Makes a workflow bundle's code, and so its version, independent of where zonewright and its dependencies are installed.
 * By default webpack names each module by a relative path, which differs between a global and a local installation.
 */
export function withPortableModuleNames(config: WebpackConfig): WebpackConfig {
  const name = 'portable-module-names';
  return {
    ...config,
    // These comments in the output would contain paths too.
    output: { ...config.output, pathinfo: false },
    optimization: { ...config.optimization, moduleIds: false },
    plugins: [
      ...(config.plugins ?? []),
      {
        apply(compiler) {
          compiler.hooks.compilation.tap(name, (compilation) => {
            compilation.hooks.moduleIds.tap(name, (modules) => {
              for (const module of modules) {
                if (!module.needId) continue;
                // A module without a file is one that the Temporal SDK replaces by an empty one: `ignored|<folder>|<request>`.
                const file = module.nameForCondition();
                const id = module.identifier().replace(/^ignored\|.*\|/, 'ignored:');
                compilation.chunkGraph.setModuleId(module, file === null ? id : portableModuleName(file));
              }
            });
          });
        },
      },
    ],
  };
}
