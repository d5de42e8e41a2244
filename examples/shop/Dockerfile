FROM node:24-bookworm-slim
WORKDIR /app
RUN npm install @aws-sdk/client-s3@3 postgres@4
COPY shop.ts .
ENTRYPOINT ["node", "shop.ts"]
