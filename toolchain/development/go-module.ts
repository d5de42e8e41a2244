import { goPackage, type GoOptions, type GoPackage } from '../go-module.ts';

/** A Go program whose module is in this folder's `go/`. */
export const developmentGoPackage = (options: GoOptions): GoPackage =>
  goPackage(options, import.meta.dirname);
