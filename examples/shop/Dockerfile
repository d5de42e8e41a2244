FROM node:26-bookworm-slim
WORKDIR /app
RUN npm install @aws-sdk/client-s3@3 postgres@4
# The installed package has this file as JavaScript.
COPY shop.[jt]s shop.ts
ENTRYPOINT ["node", "shop.ts"]
