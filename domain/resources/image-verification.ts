import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

/** The tag that marks an image as having booted and passed its tests. */
export const imageVerification = defineResourceKind({
  kind: 'image-verification',
  noun: 'image verification',
  plan: z.strictObject({
    imageId: z.string(),
    digest: z.string(),
    /** Makes all instances of this image require IMDSv2. */
    imdsV2Only: z.boolean(),
  }),
  /** `id` is the image's id. */
  ref: z.object({ id: z.string() }),
  identity: 'name',
  actions: ['ec2:DescribeImages', 'ec2:ModifyImageAttribute', 'ec2:CreateTags', 'ec2:DeleteTags'],
});

/**
 * Key of the tag that marks an image as having passed its boot test. Its value is the id of the bake that was tested.
 */
export const VERIFIED_TAG = 'zonewright:verified';
